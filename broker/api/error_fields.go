package api

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// errorFields says where the responses have error codes, by API key.
type errorFields map[int16][]errorCodeField

func newErrorFields() errorFields {
	fields := errorFields{}
	for _, api := range Supported() {
		fields[api.Key] = findErrorCodeFields(reflect.TypeOf(kmsg.ResponseForKey(api.Key)).Elem())
	}
	return fields
}

// errorVisitor gets a code, the struct that has it, and the struct that lists that one. The latter may be invalid.
type errorVisitor func(code int16, item, parent reflect.Value)

// eachError visits every code of a response but codeNone. It allocates nothing.
func (e errorFields) eachError(resp kmsg.Response, visit errorVisitor) {
	visitErrors(reflect.ValueOf(resp).Elem(), reflect.Value{}, e[resp.Key()], visit)
}

func visitErrors(item, parent reflect.Value, fields []errorCodeField, visit errorVisitor) {
	for _, f := range fields {
		switch field := item.Field(f.index); {
		case f.inner != nil:
			for i := range field.Len() {
				visitErrors(field.Index(i), item, f.inner, visit)
			}
		case int16(field.Int()) != codeNone:
			visit(int16(field.Int()), item, parent)
		}
	}
}

// errorCodeField is a struct field that is an error code, or a list of structs that
// hold error codes.
type errorCodeField struct {
	index int
	inner []errorCodeField // nil if the field is itself an error code
}

// findErrorCodeFields finds the error codes in a response type, so that a new API is
// counted without further code.
func findErrorCodeFields(t reflect.Type) []errorCodeField {
	var fields []errorCodeField
	for i := range t.NumField() {
		switch f := t.Field(i); {
		case f.Name == "ErrorCode":
			fields = append(fields, errorCodeField{index: i})
		case f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct:
			if inner := findErrorCodeFields(f.Type.Elem()); inner != nil {
				fields = append(fields, errorCodeField{index: i, inner: inner})
			}
		}
	}
	return fields
}
