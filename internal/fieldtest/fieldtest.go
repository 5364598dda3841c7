// Package fieldtest makes values for round-trip tests by reflection. A sample that is written by hand leaves a new
// field zero, so it passes even if a codec drops that field. See docs/contributing/stored-state.md.
//
// Goroutines: none. Files: none.
package fieldtest

import (
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strings"
)

// Guide is for the failures of a test that notices a dropped field.
const Guide = "after adding a field, follow docs/contributing/stored-state.md"

// Full returns a value of shape's type in which no field is zero. Numbers and strings differ from each other, so that
// swapped fields show. Numbers are positive, rise in the order of the fields, and do not fit a narrower type.
//
// Only the types in shape count: each interface in it must hold a value of the type that is wanted there. In a slice,
// the first element counts. Full panics at a field that it cannot set, such as an unexported one.
func Full[T any](shape T) T {
	return build(shape, &filler{})
}

// Samples yields Full(shape), and then one value for each field, in which only that field is set. Those catch a codec
// that writes a field only in a version which the field alone does not select. Each value comes with a message for
// failures, which names the field and the Guide.
func Samples[T any](shape T) iter.Seq2[string, T] {
	return func(yield func(string, T) bool) {
		all := &filler{}
		if !yield(fmt.Sprintf("%T with every field; %s", shape, Guide), build(shape, all)) {
			return
		}
		for _, path := range all.paths {
			name := fmt.Sprintf("%T with only %s; %s", shape, strings.TrimSuffix(path, "."), Guide)
			if !yield(name, build(shape, &filler{only: path})) {
				return
			}
		}
	}
}

func build[T any](shape T, f *filler) (value T) {
	f.fill(reflect.ValueOf(&value).Elem(), reflect.ValueOf(&shape).Elem(), "")
	return value
}

// filler sets the fields of one value. A field's path has the names that lead to it, each followed by a dot.
type filler struct {
	only  string   // the path of the one field to set, or "" for all
	paths []string // of the fields that it has set
	count int      // of the values that it has set
}

// listLength is above one, so that a codec which repeats or loses an element fails.
const listLength = 2

func (f *filler) fill(v, shape reflect.Value, path string) {
	if !v.CanSet() {
		panic(fmt.Sprintf("fieldtest: %s is not exported", strings.TrimSuffix(path, ".")))
	}
	switch {
	case v.Kind() == reflect.Interface:
		if shape.IsNil() {
			panic(fmt.Sprintf("fieldtest: the shape has no value in the interface at %q", path))
		}
		v.Set(f.newValue(shape.Elem(), path))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			f.fill(v.Field(i), shape.Field(i), path+v.Type().Field(i).Name+".")
		}
	case f.only == "" || strings.HasPrefix(f.only, path):
		f.fillWanted(v, shape, path)
	}
}

func (f *filler) newValue(shape reflect.Value, path string) reflect.Value {
	v := reflect.New(shape.Type()).Elem()
	f.fill(v, shape, path)
	return v
}

// fillWanted sets a field that is wanted, or that contains a wanted one.
func (f *filler) fillWanted(v, shape reflect.Value, path string) {
	element := func() reflect.Value {
		if shape.Kind() == reflect.Slice && shape.Len() > 0 {
			return f.newValue(shape.Index(0), path)
		}
		return f.newValue(reflect.Zero(v.Type().Elem()), path)
	}
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(element().Addr())
	case reflect.Array:
		for i := range v.Len() {
			v.Index(i).Set(element())
		}
	case reflect.Slice:
		for range listLength {
			v.Set(reflect.Append(v, element()))
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range listLength {
			key := reflect.New(v.Type().Key()).Elem()
			keys := filler{count: f.count} // a key is set whole, whichever field is wanted
			keys.fill(key, key, path)
			f.count = keys.count
			v.SetMapIndex(key, element())
		}
	default:
		f.setScalar(v, path)
	}
}

func (f *filler) setScalar(v reflect.Value, path string) {
	f.count++
	if !slices.Contains(f.paths, path) {
		f.paths = append(f.paths, path)
	}
	switch {
	case v.CanInt():
		v.SetInt(f.number(v.Type().Bits()))
	case v.CanUint():
		v.SetUint(uint64(f.number(v.Type().Bits())))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString(fmt.Sprintf("text%d", f.count))
	default:
		panic(fmt.Sprintf("fieldtest: cannot set the %s at %q", v.Type(), path))
	}
}

// number returns the next value for an integer of that width. Only bytes repeat.
func (f *filler) number(bits int) int64 {
	if bits == 8 {
		return 1 + int64(f.count%127)
	}
	return 1<<(bits/2) + int64(f.count)
}
