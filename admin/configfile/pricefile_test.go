package configfile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"strandline/metadata/config"
)

func TestPriceFilesAsPeopleSaveThem(t *testing.T) {
	read := func(name, text string) (config.Prices, error) {
		name = filepath.Join(t.TempDir(), name)
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
		return ReadPrices(name)
	}
	const key = "remote.price.put.per.1000"
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(key + "=0.01\r\n")
	require.NoError(t, err)
	for name, text := range map[string]string{
		"notepad.txt":       "\ufeff" + key + " = 0.01 \r\n",
		"powershell":        wide,
		"server.properties": "# \x80\rnode.id=1\rRemote.Price.PUT.per.1000=1e-2",
		"p.YAML":            "remote.price:\n  put.per.1000: 0.01 # list price\n",
		"p.json":            "{\n\t\"" + key + "\": 0.01\n}",
	} {
		prices, err := read(name, text)
		require.NoError(t, err, name)
		require.Equal(t, config.Prices{"put": 0.01}, prices, name)
	}
	for _, value := range []string{"0,01", "$0.01", "-1", "NaN", "Inf", "1e300", "", "0.01 # list price"} {
		_, err := read("p", "\n"+key+"="+value)
		require.ErrorContains(t, err, "line 2: "+key, value)
	}
	_, err = read("p.yaml", "remote.price:\n  put.per.1000:\n  get.per.1000: 1\n")
	require.ErrorContains(t, err, "line 2: "+key)
	_, err = read("p", "put=1")
	require.ErrorContains(t, err, key)
	_, err = read("p", "# nothing\n")
	require.ErrorContains(t, err, "sets no price")
}

func TestShippedPriceTableHasTheDefaults(t *testing.T) {
	prices, err := ReadPrices("../../terraform/monitoring/prices.properties")
	require.NoError(t, err)
	require.Equal(t, config.DefaultPrices(), prices)
}
