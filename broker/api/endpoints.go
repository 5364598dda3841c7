package api

import (
	"net"
	"strconv"
	"unsafe"

	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// endpoint is where clients of one listener reach a broker.
type endpoint struct {
	id   int32
	host string
	port int32
	rack *string
}

// endpointOf returns a broker's endpoint on a listener. An empty listener name selects the first listener.
func endpointOf(img *image.Image, id cluster.BrokerID, listener string) (endpoint, bool) {
	b, ok := img.Broker(id)
	if !ok {
		return endpoint{}, false
	}
	return endpointOn(b, listener)
}

func endpointOn(b *image.Broker, listener string) (endpoint, bool) {
	e := endpoint{id: int32(b.ID)}
	if b.Rack != "" {
		e.rack = &b.Rack
	}
	for _, l := range b.Listeners {
		if l.Name == listener || listener == "" {
			e.host, e.port = l.Host, l.Port
			return e, true
		}
	}
	return endpoint{}, false
}

// client identifies a request's sender, with the address formatted as Java
// does.
func (c call) client() group.Client {
	host, _, err := net.SplitHostPort(c.Remote)
	if err != nil {
		host = c.Remote
	}
	return group.Client{ID: string(c.ClientID), Host: "/" + host}
}

// advertisedControllerID returns the controller id to advertise to admin clients: the real controller if it is a live
// broker, or else any live broker, since all forward admin requests. A broker that is shutting down, or this one while
// its disk hangs, is chosen last.
func (h *Handler) advertisedControllerID(img *image.Image, listener string) int32 {
	found := int32(cluster.NoBroker)
	for _, b := range img.Brokers() {
		if _, ok := endpointOn(b, listener); !ok || b.Fenced {
			continue
		}
		fit := b.Active() && (int32(b.ID) != h.cfg.Broker.NodeID || h.cfg.Leadership == nil || !h.cfg.Leadership.DiskHung())
		if b.ID == img.Controller() && fit {
			return int32(b.ID)
		}
		if found < 0 || fit {
			found = int32(b.ID)
		}
	}
	return found
}

// int32IDs returns broker ids as int32s for kmsg. The result is read-only, like the image that
// it comes from.
func int32IDs(brokers []cluster.BrokerID) []int32 {
	if len(brokers) == 0 {
		return nil
	}
	return unsafe.Slice((*int32)(unsafe.Pointer(&brokers[0])), len(brokers))
}

func brokerIDs(ids []int32) []cluster.BrokerID {
	out := make([]cluster.BrokerID, len(ids))
	for i, id := range ids {
		out[i] = cluster.BrokerID(id)
	}
	return out
}

func itoa(n int) string { return strconv.Itoa(n) }
