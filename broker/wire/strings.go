package wire

import (
	"math"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// StringBytesMax is the length of the longest string that Kafka's clients and brokers read, also in the compact form.
const StringBytesMax = math.MaxInt16

// cutMark ends a string that was shortened.
const cutMark = "... (shortened)"

// AppendResponse appends a response's body. It shortens each string above StringBytesMax, such as an error message
// that repeats a client's long value. kmsg alone would return nil for that response, in place of all of dst.
func AppendResponse(dst []byte, resp kmsg.Response) []byte {
	if whole := resp.AppendTo(dst); whole != nil {
		return whole
	}
	return shortened(reflect.ValueOf(resp)).Interface().(kmsg.Response).AppendTo(dst)
}

// shortened returns a copy, because a response may share its lists and strings with the state that it describes.
func shortened(v reflect.Value) reflect.Value {
	short := reflect.New(v.Type()).Elem()
	short.Set(v)
	switch kind := v.Kind(); {
	case kind == reflect.String && v.Len() > StringBytesMax:
		short.SetString(strings.ToValidUTF8(v.String()[:StringBytesMax-len(cutMark)], "") + cutMark)
	case kind == reflect.Pointer && !v.IsNil():
		short.Set(shortened(v.Elem()).Addr())
	case kind == reflect.Slice && v.Len() > 0 && v.Type().Elem().Kind() != reflect.Uint8:
		short.Set(reflect.MakeSlice(v.Type(), v.Len(), v.Len()))
		for i := range v.Len() {
			short.Index(i).Set(shortened(v.Index(i)))
		}
	case kind == reflect.Struct:
		for _, field := range short.Fields() {
			if field.CanSet() {
				field.Set(shortened(field))
			}
		}
	}
	return short
}
