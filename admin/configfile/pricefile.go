package configfile

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"strandline/metadata/config"
)

// ReadPrices reads the remote.price keys that a file sets. The file has key=value
// lines, unless its name says YAML or JSON.
func ReadPrices(name string) (config.Prices, error) {
	parse := parseProperties
	switch strings.ToLower(filepath.Ext(name)) {
	case ".yaml", ".yml", ".json":
		parse = parseYAML
	}
	settings, err := readSettings(name, parse)
	if err != nil {
		return nil, err
	}
	prices := config.Prices{}
	for _, s := range settings {
		if err := prices.Set(strings.ToLower(strings.TrimSpace(s.key)), s.value); err != nil {
			return nil, fmt.Errorf("line %d: %w", s.line, err)
		}
	}
	if len(prices) == 0 {
		return nil, errors.New("the file sets no price; add a line such as remote.price.storage.per.gib.month=0.023")
	}
	return prices, nil
}
