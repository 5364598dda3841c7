package initialusers

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// controller is a fake metadata node. Catching up replaces img with latest.
type controller struct {
	img, latest *image.Image
	takes       bool
	offered     []request.ChangeAccess
}

func (c *controller) Image() *image.Image { return c.img }

func (c *controller) CatchUp(context.Context) error {
	c.img = c.latest
	return nil
}

func (c *controller) Submit(_ context.Context, req request.Request) (request.Result, error) {
	c.offered = append(c.offered, req.(request.ChangeAccess))
	return request.AccessChanged{Changed: []bool{c.takes}}, nil
}

func TestUsersAreOfferedAsASeed(t *testing.T) {
	file := File{
		Name: "users",
		Read: func(string) (map[string]string, error) { return map[string]string{"admin": "secret"}, nil },
	}
	for logged, c := range map[string]*controller{
		"their file can be deleted": {latest: image.Empty(), takes: true},
		"has users already":         {latest: image.Empty()},
	} {
		var log bytes.Buffer
		c.img = image.Empty()
		require.NoError(t, SubmitOnce(t.Context(), c, file, slog.New(slog.NewTextHandler(&log, nil))))
		require.Contains(t, log.String(), logged)
		require.Len(t, c.offered, 1)
		require.True(t, c.offered[0].Seed)
		require.NotEmpty(t, c.offered[0].Rows)
	}
}

func TestTheFileIsNeededOnlyUntilTheClusterHasItsUsers(t *testing.T) {
	gone, logger := errors.New("no such file"), slog.New(slog.DiscardHandler)
	file := File{Name: "users", Read: func(string) (map[string]string, error) { return nil, gone }}
	c := &controller{img: image.Empty(), latest: image.Empty()}
	require.EqualError(t, SubmitOnce(t.Context(), c, file, logger), config.InitialUsersKey+"=users: no such file")
	require.NoError(t, SubmitOnce(t.Context(), c, File{}, logger))
	c.latest = images.With(t, command.AccessChanged{Rows: []access.Row{access.SeededRow()}})
	require.NoError(t, SubmitOnce(t.Context(), c, file, logger), "only the controller knew")
	require.Empty(t, c.offered)
}
