//go:build deploy

package deploy

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/release"
	"strandline/integration/kit"
)

// imageConfig is one stage of the Dockerfile, built in the folder Root.
type imageConfig struct {
	Root, WorkDir, Volume        string
	User                         syscall.Credential
	Env, Entrypoint, Cmd, Health []string
}

const imageVariable = "TEST_IMAGE"

var (
	imageOnce sync.Once
	imageDir  string // TestMain removes it
)

// imageIsolated is kit.Isolated for a test that needs the image.
func imageIsolated(t *testing.T) (image imageConfig, inside bool) {
	t.Parallel()
	return imageBuilt(t), kit.Isolated(t)
}

// imageBuilt returns the image, which is built once for this process and its children.
func imageBuilt(t *testing.T) (image imageConfig) {
	if os.Geteuid() != 0 {
		t.Skip("chroot needs root")
	}
	imageOnce.Do(func() {
		if os.Getenv(imageVariable) != "" {
			return
		}
		var err error
		imageDir, err = os.MkdirTemp("", "strandline-image-")
		require.NoError(t, err)
		context := pkgClone(t)
		boxShell(t, context, `shopt -s globstar; rm -rf $(grep -v '^#' .dockerignore)`)
		text, err := json.Marshal(imageBuild(t, context, "terraform/container/Dockerfile", imageDir))
		require.NoError(t, err)
		require.NoError(t, os.Setenv(imageVariable, string(text)))
	})
	require.NoError(t, json.Unmarshal([]byte(os.Getenv(imageVariable)), &image), "the image was not built")
	return image
}

// imageBuild runs a Dockerfile's steps, and gives each stage a folder in dir. This machine's Go and CA roots stand in
// for those of the golang image.
func imageBuild(t *testing.T, context, dockerfile, dir string) (stage *imageConfig) {
	stages, globals := map[string]string{}, map[string]string{}
	for line := range strings.Lines(boxShell(t, context, `grep '^[^#]' "$1"`, dockerfile)) {
		words, flags := strings.Fields(line), map[string]string{}
		verb, words := words[0], words[1:]
		for ; strings.HasPrefix(words[0], "--"); words = words[1:] {
			name, value, _ := strings.Cut(words[0], "=")
			flags[name] = value
		}
		rest, last := strings.Join(words, " "), words[len(words)-1]
		switch verb {
		case "FROM":
			if root, ok := stages[os.Expand(rest, func(name string) string { return globals[name] })]; ok {
				stage = &imageConfig{Root: root}
				continue
			}
			stage = &imageConfig{Root: filepath.Join(dir, last)}
			stages[last] = stage.Root
			if version, ok := strings.CutPrefix(words[0], "golang:"); ok {
				boxShell(t, repoPath(t), `grep -q "^go $1" go.mod; install -D -m 644 "$2" "$3$2"`,
					version, imageRoots, stage.Root)
			} else {
				require.Equal(t, "scratch", words[0])
			}
		case "WORKDIR":
			stage.WorkDir = rest
			require.NoError(t, os.MkdirAll(stage.Root+rest, 0o755))
		case "COPY":
			from, to := context, stage.Root+last
			if name, ok := flags["--from"]; ok {
				require.Contains(t, stages, name)
				from = stages[name]
			}
			if !filepath.IsAbs(last) {
				to = stage.Root + stage.WorkDir + "/" + last
			}
			for _, source := range words[:len(words)-1] {
				boxShell(t, "", imageCopy, from+"/"+source, to, flags["--chown"], flags["--chmod"])
			}
		case "RUN":
			require.NotEqual(t, stages["scratch"], stage.Root, "there is no shell")
			boxShell(t, stage.Root+stage.WorkDir, `umask 022; env "$@"`,
				slices.Concat(stage.Env, []string{"sh", "-c", rest})...)
		case "ARG":
			if stage == nil {
				name, value, _ := strings.Cut(rest, "=")
				globals[name] = value
				continue
			}
			stage.Env = append(stage.Env, rest+"="+map[string]string{"TARGETARCH": runtime.GOARCH}[rest])
		case "ENV":
			stage.Env = append(stage.Env, words...)
		case "USER":
			_, err := fmt.Sscanf(rest, "%d:%d", &stage.User.Uid, &stage.User.Gid)
			require.NoError(t, err)
		case "VOLUME":
			stage.Volume = rest
		case "HEALTHCHECK", "ENTRYPOINT", "CMD":
			into := map[string]*[]string{
				"HEALTHCHECK": &stage.Health,
				"ENTRYPOINT":  &stage.Entrypoint,
				"CMD":         &stage.Cmd,
			}[verb]
			require.NoError(t, json.Unmarshal([]byte(strings.TrimPrefix(rest, "CMD ")), into), line)
		case "EXPOSE":
		default:
			t.Fatalf("this test cannot run %s", line)
		}
	}
	return stage
}

// imageCopy is COPY from $1 to $2, with the owner $3 and the mode $4. Of a folder, it copies only the contents.
const imageCopy = `umask 022; shopt -s dotglob nullglob
	if [ -d "$1" ]; then sources=("$1"/*) to=$2/; else sources=("$1") to=$2; fi
	mkdir -p "${to%/*}"
	for source in "${sources[@]}"; do
		[[ $to = */ ]] && copy=$to${source##*/} || copy=$to
		cp -aT "$source" "$copy"; chown -R "${3:-0:0}" "$copy"; [ -z "$4" ] || chmod -R "$4" "$copy"
	done`

const imageRoots = "/etc/ssl/certs/ca-certificates.crt"

// serve starts the image's own command.
func (b *box) serve() *boxProcess { return b.start(b.command(slices.Concat(b.Entrypoint, b.Cmd)...)) }

func (b *box) awaitHealth(p *boxProcess) {
	b.t.Helper()
	kit.Eventually(b.t, boxTimeout, "the health check passes", func() bool {
		require.True(b.t, p.running(), p.output())
		return b.healthy()
	})
}

// imageLines returns 3 MB of records, enough to seal segments of 1 MiB.
func imageLines() string {
	return strings.Join(kit.Numbered(strings.Repeat("x", 1000), 3000), "\n") + "\n"
}

func TestImage(t *testing.T) {
	kit.Tool(t, "minio")
	image, inside := imageIsolated(t)
	if !inside {
		return
	}
	require.NotZero(t, image.User.Uid)
	network := newBoxNetwork(t, "test")

	t.Log("without any settings")
	first := network.add(image)
	require.Contains(t, first.cli("", "version"), "strandline "+release.Number+"-dev")
	require.False(t, first.healthy())
	server := first.serve()
	first.awaitHealth(server)
	first.cli("hello\n", "produce greetings")
	server.stop()

	t.Log("a new container on the same volume, with a bucket behind HTTPS")
	second := network.add(image)
	second.mount(first.Root+image.Volume, image.Volume)
	minio := kit.StartMinIO(t, "tier")
	front := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: minio.Addr}))
	defer front.Close()
	composePublish(t, second.site.Outside+":443", front.Listener.Addr().String())
	network.names.Store("example.com.", second.site.Outside) // the name in httptest's certificate
	boxShell(t, "", `grep -q 'BEGIN CERTIFICATE' "$1"`, second.Root+imageRoots)
	second.write(imageRoots, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw})))
	second.Env = append(second.Env, imageStore(minio, "https://example.com")...)
	server = second.serve()
	second.awaitHealth(server)
	require.Equal(t, "hello\n", second.cli("", "consume greetings --exit-at-end"))
	second.fillTier()
	server.stop()

	t.Log("a file system of its own for each directory")
	third := network.add(image)
	boxShell(t, third.Root+image.Volume,
		`for d in logs metadata cache tier; do install -d -m 2775 -g "$1" $d; mkdir -m 700 $d/lost+found; done`,
		fmt.Sprint(image.User.Gid))
	third.Env = append(third.Env, "STRANDLINE_REMOTE_STORE_URL=file://"+image.Volume+"/tier",
		"STRANDLINE_REMOTE_LOG_MANAGER_TASK_INTERVAL_MS=100")
	for start := range 2 {
		server = third.serve()
		third.awaitHealth(server)
		if start == 0 {
			third.fillTier()
		}
		require.NoError(t, server.cmd.Process.Kill())
		server.wait()
		require.NotRegexp(t, `lost\+found|level=ERROR`, server.output())
	}

	t.Log("a folder of the host that belongs to root")
	fourth := network.add(image)
	boxShell(t, fourth.Root+image.Volume, "chown 0:0 .; chmod 755 .")
	server = fourth.serve()
	require.Equal(t, 3, server.wait())
	require.Contains(t, server.output(), fmt.Sprintf("user %d must be able to write there", image.User.Uid))

	t.Log("--dev as another user")
	fifth := network.add(image)
	fifth.openTmp(image)
	fifth.User, fifth.Cmd = syscall.Credential{Uid: 1000, Gid: 1000}, []string{"server", "--dev"}
	server = fifth.serve()
	fifth.awaitHealth(server)
	server.stop()
}

// openTmp gives /tmp the image's owner and mode, as in a container whose root is not read-only.
func (b *box) openTmp(image imageConfig) {
	boxShell(b.t, b.Root, `chown --reference "$1" tmp; chmod --reference "$1" tmp`, image.Root+"/tmp")
}

// imageStore returns the variables for a MinIO that a box reaches at endpoint.
func imageStore(minio *kit.MinIO, endpoint string) (env []string) {
	keys := minio.Properties("cluster")
	keys["remote.store.endpoint"], keys["remote.log.manager.task.interval.ms"] = endpoint, "100"
	for key, value := range keys {
		env = append(env, "STRANDLINE_"+strings.ToUpper(strings.ReplaceAll(key, ".", "_"))+"="+value)
	}
	return env
}

// fillTier writes imageLines to the topic "tiered", and waits for an upload.
func (b *box) fillTier() {
	b.t.Helper()
	b.cli("", "topic create tiered --config segment.bytes=1048576")
	b.cli(imageLines(), "produce tiered --compression none")
	kit.Eventually(b.t, boxTimeout, "a segment is in the tier", func() bool {
		return kit.HasJSONField(b.cli("", "tier ls tiered -o json"), "state", "live")
	})
}

// requireLogin checks that a broker serves the administrator of a folder of
// `security init`, and no client without credentials.
func (b *box) requireLogin(dir, broker string) {
	b.t.Helper()
	boxShell(b.t, "", `umask 022; mkdir -p "$1$2"; cp -r "$2/admin" "$1$2"; chmod -R a+rX "$1$2"`, b.Root, dir)
	admin := " -b " + broker + " --command-config " + dir + "/admin/client.properties"
	kit.Eventually(b.t, boxTimeout, "the first user exists", func() bool {
		_, ok := b.run("", slices.Concat(b.Entrypoint, strings.Fields("whoami"+admin))...)
		return ok
	})
	b.cli("private\n", "produce secured"+admin)
	require.Contains(b.t, b.cli("", "consume secured --exit-at-end"+admin), "private")
	out, ok := b.run("", b.Entrypoint[0], "topic", "list", "-b", broker)
	require.False(b.t, ok)
	require.Contains(b.t, out, "TLS")
}
