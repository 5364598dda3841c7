//go:build !amd64

package recordbatch

func (e *examination) skim(p []byte, pos int, index, count int32) (int, int32) {
	return e.skimPortable(p, pos, index, count)
}
