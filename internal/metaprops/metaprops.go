// Package metaprops encodes and parses meta.properties, the file that says which node and
// cluster own a log directory or metadata.log.dir.
package metaprops

import (
	"bufio"
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"strandline/internal/cluster"
)

const (
	// Version is Apache Kafka's version of the file.
	Version = "1"
	// FormatKey is the only key that Apache Kafka does not write.
	FormatKey = "strandline.format"
	// A directory has SingleNodeFormat until a second node joins.
	SingleNodeFormat = 1
	ClusterFormat    = 2
	NewestFormat     = ClusterFormat
)

// Properties is the content of meta.properties.
type Properties struct {
	Version     string
	NodeID      cluster.BrokerID
	ClusterID   string
	DirectoryID cluster.DirectoryID
	Format      int // 0 if Strandline did not write the file
}

// Encode returns the content of the file.
func (p Properties) Encode() []byte {
	return fmt.Appendf(nil, "#\nversion=%s\nnode.id=%d\ncluster.id=%s\ndirectory.id=%s\n%s=%d\n",
		Version, p.NodeID, p.ClusterID, p.DirectoryID, FormatKey, p.Format)
}

// Parse reads the content of the file. It ignores unknown keys.
func Parse(data []byte) (Properties, error) {
	p := Properties{NodeID: cluster.NoBroker}
	lines := bufio.NewScanner(bytes.NewReader(data))
	for lines.Scan() {
		line := strings.TrimSpace(lines.Text())
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		key, value, found := strings.Cut(line, "=")
		if !found {
			return p, fmt.Errorf("not a property: %q", line)
		}
		if err := p.set(strings.TrimSpace(key), strings.TrimSpace(value)); err != nil {
			return p, fmt.Errorf("%s: %w", strings.TrimSpace(key), err)
		}
	}
	return p, lines.Err()
}

func (p *Properties) set(key, value string) (err error) {
	switch key {
	case "version":
		p.Version = value
	case "node.id", "broker.id":
		var id int64
		id, err = strconv.ParseInt(value, 10, 32)
		p.NodeID = cluster.BrokerID(id)
	case "cluster.id":
		p.ClusterID = value
	case "directory.id":
		var id cluster.UUID
		id, err = cluster.ParseUUID(value)
		p.DirectoryID = cluster.DirectoryID(id)
	case FormatKey:
		p.Format, err = strconv.Atoi(value)
	}
	return err
}

// The folders that a log directory may have before its meta.properties, on a node that sets no metadata.log.dir.
const (
	MetadataFolder = "metadata"
	TierFolder     = "tier"
)
