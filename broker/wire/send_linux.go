package wire

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"strandline/internal/disk"
)

const canSendfile = true

// sendUntilBlocked runs inside RawConn.Write: it sends as much as the socket takes, and returns false
// if it has to become writable first.
func (s *Sender) sendUntilBlocked(fd uintptr) bool {
	o := s.out
	if (len(o.regions) > 1 || s.corkOne) && !s.corked {
		s.corked = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, 1) == nil
	}
	for s.next < len(o.regions) {
		p := &o.regions[s.next]
		if !s.sendBytes(int(fd), p.at, unix.MSG_MORE) {
			return s.err != nil
		}
		if !s.sendRegion(int(fd), p) {
			return s.err != nil
		}
		p.release()
		s.next++
		s.sentRegion, s.checked = 0, 0
	}
	if !s.sendBytes(int(fd), len(o.Buf), 0) {
		return s.err != nil
	}
	if s.corked {
		s.corked = false
		if err := unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, 0); err != nil {
			s.err = os.NewSyscallError("setsockopt", err)
		}
	}
	return true
}

// sendBytes sends Buf up to end. It returns false if the socket is full or s.err is set.
func (s *Sender) sendBytes(fd, end, flags int) bool {
	for s.sentBytes < end {
		n, err := unix.SendmsgN(fd, s.out.Buf[s.sentBytes:end], nil, nil, flags|unix.MSG_NOSIGNAL)
		switch {
		case err == nil:
			s.sentBytes += n
			s.progress.Add(1)
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EAGAIN):
			return false
		default:
			s.err = os.NewSyscallError("sendmsg", err)
			return false
		}
	}
	return true
}

// sendRegion sends the rest of a region from its file, at explicit positions.
func (s *Sender) sendRegion(fd int, p *placedRegion) bool {
	r := p.region
	if _, ok := r.Handle.File().Fd(); !ok {
		return s.sendCopied(fd, p)
	}
	for s.sentRegion < r.Bytes {
		n := min(r.Bytes-s.sentRegion, cachedChunkBytes)
		if s.err = p.verifyIfNeeded(s.sentRegion, n); s.err != nil {
			return false
		}
		cold := !r.Resident && !s.nextInPageCache(r, n)
		n, err := s.sendfile(fd, r, n, cold)
		switch {
		case err == nil && n == 0:
			r.Handle.Fail(ErrShortRegion)
			s.err = ErrShortRegion
			return false
		case errors.Is(err, unix.EIO):
			// This response can no longer carry the error. Record it for the file's next reader.
			s.err = os.NewSyscallError("sendfile", err)
			r.Handle.Fail(s.err)
			return false
		case err == nil:
			s.sentRegion += n
			s.progress.Add(1)
			s.stats.add(p.tier, SendfilePath, n)
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EAGAIN):
			return false
		default:
			s.err = os.NewSyscallError("sendfile", err)
			return false
		}
	}
	return true
}

func (s *Sender) sendfile(fd int, r disk.Region, n int64, cold bool) (int64, error) {
	if cold {
		n = min(n, diskChunkBytes)
		defer s.gate.acquire(r)()
	}
	return disk.Sendfile(fd, r.Handle.File(), r.Position+s.sentRegion, n)
}

// nextInPageCache reports whether the next n bytes of the region are in the page cache.
// A positive result is reused after a wait for the socket.
func (s *Sender) nextInPageCache(r disk.Region, n int64) bool {
	if s.sentRegion+n <= s.checked {
		return true
	}
	if !inPageCache(r, s.sentRegion, n) {
		return false
	}
	s.checked = s.sentRegion + n
	return true
}

// sendCopied sends the rest of a region whose file has no descriptor. Bytes in memory go to the socket as they are.
func (s *Sender) sendCopied(fd int, p *placedRegion) bool {
	if s.err = p.verifyIfNeeded(0, p.region.Bytes); s.err != nil {
		return false
	}
	if data, ok := p.region.InMemory(); ok {
		return s.sendRegionBytes(fd, data[s.sentRegion:], p.tier)
	}
	b := GetBuffer(copyBufferBytes)
	defer b.Free()
	for s.sentRegion < p.region.Bytes {
		chunk := b.B[:min(p.region.Bytes-s.sentRegion, copyBufferBytes)]
		s.err = s.readRegion(p.region, chunk, s.sentRegion)
		if s.err != nil || !s.sendRegionBytes(fd, chunk, p.tier) {
			return false
		}
	}
	return true
}

// sendRegionBytes sends the next bytes of the current region. It returns false if the socket is full or s.err is set.
func (s *Sender) sendRegionBytes(fd int, data []byte, tier Tier) bool {
	for len(data) > 0 {
		n, err := unix.SendmsgN(fd, data, nil, nil, unix.MSG_MORE|unix.MSG_NOSIGNAL)
		switch {
		case err == nil:
			data = data[n:]
			s.sentRegion += int64(n)
			s.progress.Add(1)
			s.stats.add(tier, CopyPath, int64(n))
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EAGAIN):
			return false
		default:
			s.err = os.NewSyscallError("sendmsg", err)
			return false
		}
	}
	return true
}
