package serde

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"strandline/schema/format"
)

// LatestVersion stands for a subject's newest version.
const LatestVersion = -1

// SplitVersion reads SUBJECT[:VERSION]. VERSION is a number or "latest". Any other
// text after the last colon is part of the subject.
func SplitVersion(text string) (subject string, version int) {
	i := strings.LastIndexByte(text, ':')
	if i <= 0 {
		return text, LatestVersion
	}
	if text[i+1:] == "latest" {
		return text[:i], LatestVersion
	}
	if n, err := strconv.ParseUint(text[i+1:], 10, 31); err == nil {
		return text[:i], int(n)
	}
	return text, LatestVersion
}

// Encoder writes values with one version of a subject.
type Encoder struct {
	Subject     string
	ID, Version int
	Schema      *format.Schema
	message     string
}

// Encoder looks up SUBJECT[:VERSION]. For Protobuf, message names the type, and "" is the file's first message.
func (c *Codec) Encoder(ctx context.Context, subjectVersion, message string) (*Encoder, error) {
	subject, version := SplitVersion(subjectVersion)
	found, err := Version(ctx, c.registry, subject, version)
	if err != nil {
		return nil, err
	}
	entry, err := c.parse(ctx, found.Schema)
	if err == nil && (message != "" || entry.schema.Type() == format.Protobuf) {
		_, err = entry.schema.Message(message)
	}
	if err != nil {
		return nil, fmt.Errorf("version %d of subject %q: %w", found.Version, subject, err)
	}
	return &Encoder{Subject: subject, ID: found.ID, Version: found.Version, Schema: entry.schema, message: message}, nil
}

// Version fetches one version of a subject.
func Version(ctx context.Context, registry *sr.Client, subject string, version int) (sr.SubjectSchema, error) {
	found, err := sr.SubjectSchema{}, error(nil)
	if version != 0 {
		found, err = registry.SchemaByVersion(ctx, subject, version)
	}
	switch {
	case NotFound(err) && version == LatestVersion:
		return found, fmt.Errorf("the registry has no subject %q; `strandline schema list` shows the subjects", subject)
	case NotFound(err) || version == 0:
		return found, fmt.Errorf(
			"the registry has no version %d of subject %q; `strandline schema list` shows the subjects and versions",
			version, subject)
	case err != nil:
		return found, newUnavailableError(err)
	}
	return found, nil
}

// wouldEncodeIfQuoted reports whether text would match the schema if it were quoted as a JSON string.
func (e *Encoder) wouldEncodeIfQuoted(text []byte) bool {
	if text = bytes.TrimSpace(text); bytes.IndexAny(text, `{["`) == 0 {
		return false
	}
	quoted, _ := json.Marshal(string(text)) // a string cannot fail
	_, err := e.Schema.Encode(quoted, e.message)
	return err == nil
}

// Encode converts JSON to framed data. An error about one field is a [*format.FieldError].
func (e *Encoder) Encode(text []byte) ([]byte, error) {
	payload, err := e.Schema.Encode(text, e.message)
	if err != nil {
		if e.wouldEncodeIfQuoted(text) {
			err = fmt.Errorf("%w; a string needs double quotes", err)
		}
		return nil, err
	}
	return append(binary.BigEndian.AppendUint32(make([]byte, 1, schemaIDHeaderBytes+len(payload)), uint32(e.ID)),
		payload...), nil
}
