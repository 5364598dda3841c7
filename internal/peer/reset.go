package peer

import "net"

// Reset closes a socket so that the other end gets a reset instead of an EOF. Data that is not yet sent is lost.
//
// A node that starts or stops turns new clients away with it. franz-go takes an EOF before a connection's first response
// for wrong security settings, and then fails requests and buffered records. After a reset it retries.
func Reset(socket net.Conn) {
	if tcp, ok := socket.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	_ = socket.Close()
}
