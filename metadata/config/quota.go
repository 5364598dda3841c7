package config

import "time"

// QuotaWindow is the time over which the use of a quota is measured.
type QuotaWindow struct {
	Samples int
	Sample  time.Duration
}

func quotaKeys() []Key {
	return []Key{
		defineKey("controller.quota.window.num", Int, "11", atLeast(1),
			"Number of samples in the window of controller_mutation_rate. A client may use a whole window's quota at once."),
		defineKey("controller.quota.window.size.seconds", Int, "1", atLeast(1),
			"Length of each sample of controller_mutation_rate."),
		defineKey(
			"quota.window.num",
			Int,
			"11",
			atLeast(1),
			"Number of samples over which the rates of bytes, request time and connections are measured. More samples allow longer bursts.",
		),
		defineKey(
			"quota.window.size.seconds",
			Int,
			"1",
			atLeast(1),
			"Length of each sample of a client quota. It is also the longest delay for connection_creation_rate, and for request_percentage unless requests are costly.",
		),
	}
}

func (v values) quotaWindow(prefix string) QuotaWindow {
	return QuotaWindow{
		Samples: int(v.int32(prefix + ".num")),
		Sample:  time.Duration(v.int32(prefix+".size.seconds")) * time.Second,
	}
}
