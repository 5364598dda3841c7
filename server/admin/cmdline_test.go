package admin

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCmdlineShowsNoValueOfASetting(t *testing.T) {
	defer func(args []string) { os.Args = args }(os.Args)
	os.Args = strings.Fields("/a=b/strandline server --config=f --set key=se=cret --set=url=s3://a:b@c --set empty=")
	_, body := get(t, start(t, Config{})+"/debug/pprof/cmdline")
	require.Equal(t, "/a=b/strandline server --config=f --set key=[hidden] --set=url=[hidden] --set empty=[hidden]",
		strings.ReplaceAll(body, "\x00", " "))
}
