package recovery

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestAResumeDoesNotEndAPauseThatBeganWhileItWaited(t *testing.T) {
	s := newScanner(t, "owner")
	catchUp := func(context.Context) error {
		s.do(image.RestoreRecords(1, request.RestoreRecovered)...)
		return nil
	}
	service := &Service{cfg: ServiceConfig{Metadata: s, CatchUp: catchUp}}
	_, err := service.Resume(t.Context(), nil)
	require.ErrorContains(t, err, "while this request waited")
}
