package archrules

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

var (
	markdownFence   = regexp.MustCompile("(?ms)^```.*?^```")
	markdownCode    = regexp.MustCompile("`[^`\n]*`")
	markdownLink    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	markdownHeading = regexp.MustCompile(`(?m)^#+ (.+)$`)
	notInAnchor     = regexp.MustCompile(`[^\pL\pN _-]`)
)

// markdownPages returns the text of every page by path, without fenced code.
func markdownPages(t *testing.T, tree fs.FS) map[string]string {
	t.Helper()
	pages := map[string]string{}
	require.NoError(t, fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if d.IsDir() && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || name == "data" || name == "bin") {
			return fs.SkipDir
		}
		if path.Ext(name) != ".md" {
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		pages[name] = markdownFence.ReplaceAllString(string(text), "")
		return err
	}))
	require.Contains(t, pages, "README.md")
	return pages
}

// hasAnchor reports whether a heading of the page has this anchor on GitHub.
func hasAnchor(page, anchor string) bool {
	return slices.ContainsFunc(markdownHeading.FindAllStringSubmatch(page, -1), func(m []string) bool {
		return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor
	})
}

// brokenLinks lists the relative links whose file or heading does not exist.
func brokenLinks(t *testing.T, tree fs.FS) (broken []string) {
	t.Helper()
	pages := markdownPages(t, tree)
	for name, text := range pages {
		for _, m := range markdownLink.FindAllStringSubmatch(markdownCode.ReplaceAllString(text, ""), -1) {
			file, anchor, _ := strings.Cut(m[1], "#")
			if strings.Contains(file, ":") {
				continue // an absolute URL
			}
			target := name
			if file != "" {
				target = path.Join(path.Dir(name), file)
			}
			if _, err := fs.Stat(tree, target); err != nil || (anchor != "" && !hasAnchor(pages[target], anchor)) {
				broken = append(broken, name+": "+m[1])
			}
		}
	}
	return broken
}

func TestLinksInPagesResolve(t *testing.T) {
	for _, link := range brokenLinks(t, os.DirFS("../..")) {
		t.Errorf("%s: no such file or heading", link)
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	tree := fstest.MapFS{
		"README.md": {
			Data: []byte("[a](docs/a.md#a-brokers-logdirs) [b](docs/b.md) [c](docs) [d](https://example.com) `f[T](x)`"),
		},
		"docs/a.md": {
			Data: []byte(
				"## A broker's `log.dirs`\n```\n# code\n```\n[a](../README.md) [b](README.md) [c](#code) [d](#a-brokers-logdirs)",
			),
		},
	}
	require.ElementsMatch(t, []string{"README.md: docs/b.md", "docs/a.md: README.md", "docs/a.md: #code"},
		brokenLinks(t, tree))
}
