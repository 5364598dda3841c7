package unpack

// copyMatch repeats length bytes from distance bytes before dst[at]. It returns false
// if the match starts before dst or ends behind it.
func copyMatch(dst []byte, at, distance, length int) bool {
	if distance <= 0 || distance > at || length > len(dst)-at {
		return false
	}
	for from, end := at-distance, at+length; at < end; {
		at += copy(dst[at:end], dst[from:at])
	}
	return true
}

// slackBytes is the most that a loop copies without looking at a length. The loops
// stay that far from the end of a buffer.
const slackBytes = 64

// WorthwhileBytes is the smallest block that callers should pass to LZ4 and Snappy. The
// libraries are faster on short blocks, because the loops stop early before the end.
const WorthwhileBytes = 768
