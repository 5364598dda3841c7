package saved

import (
	"encoding/binary"
	"strings"
	"unicode/utf16"
)

// UTF16 encodes text as Windows PowerShell saves it.
func UTF16(text string) string {
	var data []byte
	for _, unit := range utf16.Encode([]rune("\uFEFF" + text)) {
		data = binary.LittleEndian.AppendUint16(data, unit)
	}
	return string(data)
}

// Forms returns text in the encodings and line ends that editors save.
func Forms(text string) []string {
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	return []string{text, "\uFEFF" + windows, UTF16(windows), strings.ReplaceAll(text, "\n", "\r")}
}
