package background

// Do runs f on a low-priority thread and waits for it.
func Do(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		Enter()
		f()
	}()
	<-done
}
