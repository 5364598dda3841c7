package usage

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var errAge = errors.New("want an age such as 90m, 36h, 7d or P1DT12H")

var isoDuration = regexp.MustCompile(`^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)S)?)?$`)

// ParseAge parses a Go duration, a number of days, or an ISO 8601 duration.
func ParseAge(s string) (time.Duration, error) {
	if m := isoDuration.FindStringSubmatch(strings.ToUpper(s)); m != nil {
		total, some := time.Duration(0), false
		for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
			if m[i+1] == "" {
				continue
			}
			n, err := strconv.ParseInt(m[i+1], 10, 64)
			if err != nil || n > int64((math.MaxInt64-total)/unit) {
				return 0, errAge
			}
			total, some = total+time.Duration(n)*unit, true
		}
		if !some || strings.HasSuffix(strings.ToUpper(s), "T") {
			return 0, errAge
		}
		return total, nil
	}
	if days, ok := strings.CutSuffix(s, "d"); ok {
		n, err := strconv.ParseInt(days, 10, 64)
		if err != nil || n < 0 || n > int64(math.MaxInt64/(24*time.Hour)) {
			return 0, errAge
		}
		return time.Duration(n) * 24 * time.Hour, nil
	}
	d, err := time.ParseDuration(s)
	if err != nil || d < 0 {
		return 0, errAge
	}
	return d, nil
}

// AgeFlag is a duration flag that accepts what ParseAge accepts.
type AgeFlag time.Duration

func (a *AgeFlag) Set(s string) error {
	d, err := ParseAge(s)
	*a = AgeFlag(d)
	return err
}

func (a *AgeFlag) String() string {
	if *a == 0 {
		return ""
	}
	return time.Duration(*a).String()
}

func (*AgeFlag) Type() string { return "age" }
