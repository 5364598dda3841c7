package access

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"strandline/internal/varint"
)

// ErrCorrupt reports a row or an export that cannot be read.
var ErrCorrupt = errors.New("corrupt users, ACLs or quotas")

// The first byte of a key names its table.
const (
	aclKeyPrefix             = 'A'
	credentialKeyPrefix      = 'C'
	quotaKeyPrefix           = 'Q'
	initialUsersMarkerPrefix = 'S'
)

const (
	// valueVersion is the version byte that starts every value.
	valueVersion = "\x01"
	exportFormat = 1
)

// Row is the stored form of an entry. A row with an empty value deletes the entry.
type Row struct{ Key, Value string }

// SeededRow returns the row that sets Tables.Seeded.
func SeededRow() Row { return Row{Key: string(initialUsersMarkerPrefix), Value: valueVersion} }

// Deletion returns the row that deletes r's entry.
func (r Row) Deletion() Row { return Row{Key: r.Key} }

// String formats the row without its value, which may contain secret SCRAM keys.
func (r Row) String() string { return fmt.Sprintf("row %q", r.Key) }

// RemovesRights reports whether the row adds an ACL that denies or deletes one that allows.
func (r Row) RemovesRights() bool {
	return r.tablePrefix() == aclKeyPrefix && (Permission(r.Key[len(r.Key)-1]) == Deny) == (r.Value != "")
}

func (r Row) tablePrefix() byte {
	if r.Key == "" {
		return 0
	}
	return r.Key[0]
}

// AppendRows appends a list of rows.
func AppendRows(b []byte, rows []Row) []byte {
	b = varint.Uint(b, uint64(len(rows)))
	for _, r := range rows {
		b = varint.String(varint.String(b, r.Key), r.Value)
	}
	return b
}

// ReadRows reads what AppendRows wrote.
func ReadRows(r *varint.Reader) (rows []Row) {
	for range r.Count(2) {
		rows = append(rows, Row{Key: r.String(), Value: r.String()})
	}
	return rows
}

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// Export returns all tables as bytes for Import. They hold the keys of every credential,
// which allow guessing passwords offline.
func (t Tables) Export() []byte {
	b := AppendRows([]byte{exportFormat}, slices.Collect(t.Rows()))
	return binary.LittleEndian.AppendUint32(b, checksum(b))
}

// Import returns the rows of an export.
func Import(b []byte) ([]Row, error) {
	end := len(b) - crc32.Size
	if end < 1 || checksum(b[:end]) != binary.LittleEndian.Uint32(b[end:]) {
		return nil, fmt.Errorf("%w: the checksum does not match", ErrCorrupt)
	}
	if b[0] != exportFormat {
		return nil, fmt.Errorf("%w: format %d is not known here", ErrCorrupt, b[0])
	}
	r := varint.NewReader(b[1:end])
	rows := ReadRows(r)
	r.ExpectEnd()
	if r.Failed() {
		return nil, fmt.Errorf("%w: %s", ErrCorrupt, r.Cause())
	}
	return rows, nil
}

// RestoreWarning is shown to the operator after users, ACLs and quotas are restored from an earlier state.
const RestoreWarning = "users, ACLs and quotas may be those of an earlier state: passwords and rights " +
	"that were revoked since then are valid again; check `strandline user list` and `strandline acl list`"
