package configfile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

func TestProvidersFillInPlaceholdersOrFail(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "secrets"), []byte("Key=a${env:B}"), 0o600))
	expand := func(value string) (map[string]string, error) {
		props := map[string]string{
			"k":                            value,
			"config.providers":             "file, env,dir,vault",
			"config.providers.vault.class": "com.example.Vault",
			"config.providers.file.class":  providerPackage + "FileConfigProvider",
			"config.providers.file.param.allowed.paths":    dir,
			"config.providers.env.class":                   providerPackage + "EnvVarConfigProvider",
			"config.providers.env.param.allowlist.pattern": "[AB]",
			"config.providers.dir.class":                   providerPackage + "DirectoryConfigProvider",
		}
		return props, ExpandPlaceholders(props, []string{"B=b", "C=c"})
	}
	for value, want := range map[string]string{
		"${file:" + dir + "/secrets:Key}": "a${env:B}",
		"x ${env:B} ${env:B}":             "x b b",
		"${dir:" + dir + ":secrets}":      "Key=a${env:B}",
		"${HOME}":                         "${HOME}",
	} {
		props, err := expand(value)
		require.NoError(t, err)
		require.Equal(t, want, props["k"])
		require.Len(t, props, 2)
	}
	for value, why := range map[string]string{
		"${env:A}":                        "is not set",
		"${env:C}":                        "allowlist",
		"${file:" + dir + "/secrets:key}": "has no key",
		"${file:" + dir + "/../x:k}":      "allowed.paths",
		"${dir:" + dir + ":../x}":         "not a file's name",
		"${vault:a:b}":                    "com.example.Vault",
		"${directory:a:b}":                "does not list it",
	} {
		_, err := expand(value)
		require.ErrorContains(t, err, why)
	}
}

func TestProvidersReadFilesAsTheConfigurationIsRead(t *testing.T) {
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("k=pä\r\n")
	for _, content := range []string{"k=pä", "k=pä\n\n", "\xef\xbb\xbfk=pä\r\n", "k=p\xe4\r", utf16} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "secret"), []byte(content), 0o600))
		props := map[string]string{
			"file":                        "${file:" + dir + "/secret:k}",
			"dir":                         "${dir:" + dir + ":secret}",
			"config.providers":            "file,dir",
			"config.providers.file.class": providerPackage + "FileConfigProvider",
			"config.providers.dir.class":  providerPackage + "DirectoryConfigProvider",
		}
		require.NoError(t, ExpandPlaceholders(props, nil), "%q", content)
		require.Equal(t, []string{"pä", "k=pä"}, []string{props["file"], props["dir"]}, "%q", content)
	}
}
