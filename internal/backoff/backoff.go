package backoff

import "time"

// Pause returns first, doubled so many times, but no more than longest.
func Pause(doublings int, first, longest time.Duration) time.Duration {
	if doublings = max(doublings, 0); first > longest>>doublings {
		return longest
	}
	return first << doublings
}
