package panics

import "testing"

func TestBefore(*testing.T)     {}
func TestParallel(t *testing.T) { t.Parallel() }
func TestPanics(*testing.T)     { panic("in the test") }

func TestGoroutinePanics(t *testing.T) {
	go func() { panic("in a goroutine") }()
	<-t.Context().Done()
}

func TestAfter(*testing.T)   {}
func TestFails(t *testing.T) { t.Error("an ordinary failure") }
