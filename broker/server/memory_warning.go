package server

import (
	"cmp"
	"time"

	"strandline/broker/budget"
)

// longMemoryWait is how long a request waits for memory in one class before that is logged.
const longMemoryWait = 2 * time.Second

// memoryHolder is a snapshot of a connection's largeRequest.
type memoryHolder struct {
	conn  *conn
	phase requestPhase
	class budget.Class
	bytes int
	began time.Time
}

func (c *conn) asMemoryHolder() memoryHolder {
	r := &c.large
	r.mu.Lock()
	defer r.mu.Unlock()
	return memoryHolder{conn: c, phase: r.phase, class: r.class, bytes: r.bytes, began: r.began}
}

// slowestHolder returns the request that has held memory for longest: in the class, or else in any. Its conn is nil if
// there is none.
func (s *Server) slowestHolder(class budget.Class) memoryHolder {
	s.mu.Lock()
	defer s.mu.Unlock()
	var inClass, elsewhere memoryHolder
	for c := range s.conns {
		h := c.asMemoryHolder()
		slowest := &elsewhere
		if h.class == class {
			slowest = &inClass
		}
		if h.phase != noLease && (slowest.conn == nil || h.began.Before(slowest.began)) {
			*slowest = h
		}
	}
	return cmp.Or(inClass, elsewhere)
}

// warnOfMemoryWait logs that the connection's request has waited for longMemoryWait, and who holds the memory.
func (c *conn) warnOfMemoryWait(class budget.Class) {
	if class == budget.FullDisk {
		return // it waits for disk space, which has its own warning
	}
	s := c.server
	suppressed, ok := s.warnings.AllowWithCount(LimitRequestMemory, limitWarnInterval)
	if !ok {
		return
	}
	attrs := []any{"waiting", c.info.Remote, "queued.max.request.bytes", s.cfg.RequestMemory}
	h := s.slowestHolder(class)
	if h.conn != nil {
		attrs = append(attrs, "slowest_holder", h.conn.info.Remote, h.conn.info.Client.Identity().LogAttr(),
			"request_bytes", h.bytes, "held_for", time.Since(h.began).Round(time.Millisecond))
	}
	remedy := "raise queued.max.request.bytes, or make the requests of slow senders smaller"
	if h.phase == handling {
		remedy = "the holder's request has arrived, so check this broker's disks, CPU and object store"
	}
	attrs = append(attrs, "suppressed", suppressed, "remedy", remedy)
	s.cfg.Logger.Warn("large requests wait for memory that other requests hold", attrs...)
}
