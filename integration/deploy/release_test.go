//go:build deploy

package deploy

import (
	"debug/buildinfo"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/release"
	"strandline/integration/kit"
)

const pkgGit = "git -c user.name=test -c user.email=test@example.invalid -c commit.gpgsign=false "

// pkgClone copies the work tree to a repository with one commit, and no tag or remote.
func pkgClone(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), "a clone")
	boxShell(t, repoPath(t), `mkdir "$1"
		git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$1"
		cd "$1"; git init -q; git add -A; `+pkgGit+`commit -qm first`, dir)
	return dir
}

func TestRelease(t *testing.T) {
	t.Parallel()
	deployTool(t, "goreleaser")
	clone, host := pkgClone(t), "linux_"+runtime.GOARCH
	sh := func(script string, args ...string) string {
		t.Helper()
		// With the flags of make, go install finds its packages compiled.
		return boxShell(t, clone, `export CGO_ENABLED=0 GOFLAGS="$(go env GOFLAGS) -trimpath -buildvcs=auto"`+"\n"+script,
			args...)
	}
	packages := t.TempDir()
	build := func(name, targets string) {
		sh(`make release TARGETS="$1"; cd dist/publish; sha256sum --strict -c checksums.txt
			for f in deb rpm; do grep -q "_$2.$f" checksums.txt; cp *_"$2".$f "$3.$f"; done`,
			targets, host, filepath.Join(packages, name))
		for target := range strings.FieldsSeq(targets) {
			sh(
				`grep -q "  strandline_$1$" dist/checksums.txt; grep -q "  strandline-table_$1$" dist/checksums.txt; test -x "dist/strandline-table_$1"`,
				target,
			)
			info, err := buildinfo.ReadFile(filepath.Join(clone, "dist", "strandline_"+target))
			require.NoError(t, err)
			system, processor, _ := strings.Cut(target, "_")
			require.Regexp(t, "(?s)CGO_ENABLED=0.*GOARCH="+processor+".*GOOS="+system, info.String())
		}
	}
	installed := func() string {
		prefix := t.TempDir()
		sh(`make install PREFIX="$1"; GOBIN="$1" go install -ldflags=-w ./cmd/strandline`, prefix)
		require.FileExists(t, prefix+"/share/man/man1/strandline-topic-create.1")
		require.Contains(t, sh(`"$1/bin/strandline" table run --help`, prefix), "--warehouse")
		version := sh(`"$1/bin/strandline" version`, prefix)
		require.Equal(t, version, sh(`"$1/strandline" version`, prefix), "make install and go install")
		return version
	}

	// The short form installs one release over itself, which runs the scripts of an upgrade.
	first, rpmUpgrade := "/packages/new", "--reinstall"
	if kit.Long() {
		first, rpmUpgrade = "/packages/old", "-U"
		build("old", "linux_amd64 linux_arm64 darwin_amd64 darwin_arm64")
		require.Contains(t, installed(), release.Number+"-dev+"+sh("git rev-parse --short=12 HEAD")+" (commit")
	}
	sh(`echo '# new' >>terraform/packages/server.properties; ` + pkgGit + `commit -qam second; git tag ` + pkgTag)
	build("new", host)
	licences := sh("sed /^====/q dist/publish/dependencies.txt")
	for _, want := range []string{
		`std go\S+: BSD`, `hashicorp/raft v\S+: MPL-2.0`, `apache/iceberg-go v\S+: Apache-2.0`,
	} {
		require.Regexp(t, want, licences)
	}
	require.Regexp(t, "(?s)image: strandline:"+pkgTag+"\n.*StrandlineNodeDown",
		sh(`"$1" template "dist/publish/strandline-$2.tgz" --set monitoring.rules=true`, helmTool(t), release.Number))
	version := installed()
	require.Contains(t, version, "strandline "+pkgTag+" (commit")
	for _, binary := range []string{"bin/strandline-table", "dist/strandline-table_" + host} {
		require.Contains(t, sh(binary+" --version"), "strandline-table "+pkgTag+" (commit")
	}
	require.Equal(t, version, sh("dist/strandline_"+host+" version"))

	t.Run("deb", func(t *testing.T) {
		m := pkgBoot(t, packages)
		if kit.Long() {
			m.sh(
				`dpkg --compare-versions $(dpkg-deb -f /packages/old.deb Version) lt $(dpkg-deb -f /packages/new.deb Version)`)
		}
		m.lifecycle("dpkg -i "+first+".deb", "dpkg -i --force-confdef /packages/new.deb", "dpkg -r strandline")
		m.sh(
			`grep -q num.partitions=2 /etc/strandline/server.properties; dpkg -P strandline; test ! -e /etc/strandline/server.properties`,
		)
		require.Contains(t, m.sh("dpkg -i /packages/new.deb; systemctl start strandline; "+pkgRead), "kept",
			"even a purge keeps the data")
		m.sh(
			`echo 'TABLE_ARGS=greetings --warehouse /var/lib/strandline-table' >>/etc/strandline/table.env; systemctl start strandline-table`,
		)
		m.await(`journalctl -u strandline-table | grep "copying the topic"`)
		m.await(`strandline table status greetings --warehouse /var/lib/strandline-table | grep '^rows *1$'`)
		m.sh("systemctl stop strandline-table")
		m.hardening()
		m.failures()
	})
	t.Run("rpm", func(t *testing.T) {
		// The root is Debian's, so rpm's database does not know that the dependencies are there.
		m := pkgBoot(t, packages)
		m.lifecycle("rpm -i --nodeps "+first+".rpm && rpm -V --nodeps strandline",
			"rpm "+rpmUpgrade+" --nodeps /packages/new.rpm", "rpm -e strandline")
		m.sh(`grep -q num.partitions=2 /etc/strandline/server.properties.rpmsave`)
	})
}
