package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/peer"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

// withImage is metadata that has only an image.
type withImage struct {
	Metadata
	img *image.Image
}

func (w withImage) Image() *image.Image { return w.img }

func TestMovesHaveNoSizesWhileALeaderIsSilent(t *testing.T) {
	img := pausedImage(t, "shop")
	r := &Reporter{Self: 2, Meta: withImage{img: img}, Mesh: peer.New(nil, peer.Identity{Node: 2})}
	require.NotNil(t, r.MoveSizes(t.Context()), "a fenced broker leads nothing")

	b, _ := img.Broker(1)
	img, _, err := img.Apply(image.Position{Index: img.Index() + 1, Term: 1}, command.Command{
		Level:           img.Level(),
		ControllerEpoch: 1,
		Sequence:        img.Meta().Sequence + 1,
		Records:         []command.Record{command.BrokerState{ID: 1, Epoch: b.Epoch}},
	})
	require.NoError(t, err)
	r.Meta = withImage{img: img}
	require.Nil(t, r.MoveSizes(t.Context()), "its partitions would count as empty")
}
