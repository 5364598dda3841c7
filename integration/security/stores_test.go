package security

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/internal/keystore"
)

// TestStoresAsTheToolsWriteThem has openssl and keytool write each form of key and trust store.
func TestStoresAsTheToolsWriteThem(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	run := func(line string) {
		args := strings.Fields(line)
		if args[0] == "keytool" {
			args = append(args, "-noprompt", "-J-XX:TieredStopAtLevel=1")
		}
		cmd := exec.Command(kit.Tool(t, args[0]), args[1:]...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s: %s", line, out)
	}
	read := func(name string) string {
		data, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		return string(data)
	}
	const secret = "secret-1"
	run("openssl req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -subj /O=Org/CN=node")
	for _, how := range []string{
		"rsa -traditional", "rsa -traditional -aes256", "pkcs8 -topk8", "pkcs8 -topk8 -v1 PBE-SHA1-3DES",
		"pkcs8 -topk8 -scrypt",
	} {
		run("openssl " + how + " -in key -out form -passout pass:" + secret)
		store := keystore.Source{Key: read("form"), Certificates: read("cert"), KeyPassword: secret}
		_, err := keystore.Open(keystore.Settings{KeyStore: store})
		require.NoError(t, err, how)
		store.KeyPassword = "secret-2"
		_, err = keystore.Open(keystore.Settings{KeyStore: store})
		require.Equal(t, how == "rsa -traditional", err == nil, "%s: %v", how, err)
	}

	run("openssl pkcs12 -export -inkey key -in cert -name node -out openssl.jks -passout pass:" + secret)
	run("openssl pkcs12 -export -legacy -inkey key -in cert -out legacy.p12 -passout pass:" + secret)
	run("keytool -importcert -alias ca -file " + kit.NewCA(t).File + " -keystore trust.p12 -storepass " + secret)
	run("keytool -importcert -alias ca -file cert -keystore trust.jks -storetype JKS -storepass " + secret)
	for to, from := range map[string]string{
		"keytool.p12 -deststoretype PKCS12":                    "trust.p12",
		"keytool.jks -deststoretype JKS -destkeypass secret-3": "trust.jks",
	} {
		// a CA beside the key
		require.NoError(t, os.WriteFile(filepath.Join(dir, strings.Fields(to)[0]), []byte(read(from)), 0o600))
		run("keytool -importkeystore -srckeystore openssl.jks -srcalias node -srcstorepass " + secret + " -deststorepass " +
			secret + " -destkeystore " + to)
	}
	for _, name := range []string{"openssl.jks", "legacy.p12", "keytool.p12", "keytool.jks", "trust.p12", "trust.jks"} {
		store := keystore.Source{Location: filepath.Join(dir, name), Password: secret, KeyPassword: "secret-3"}
		_, err := keystore.Open(keystore.Settings{TrustStore: store})
		require.NoError(t, err, name)
		_, err = keystore.Open(keystore.Settings{KeyStore: store})
		require.Equal(t, !strings.HasPrefix(name, "trust"), err == nil, "%s: %v", name, err)
		store.Password = "secret-2"
		_, err = keystore.Open(keystore.Settings{TrustStore: store})
		require.ErrorContains(t, err, "password is wrong", name)
		require.NotContains(t, err.Error(), "secret-")
	}
	_, err := keystore.Open(keystore.Settings{TrustStore: keystore.Source{Location: filepath.Join(dir, "trust.jks")}})
	require.NoError(t, err, "a JKS trust store needs no password")
}
