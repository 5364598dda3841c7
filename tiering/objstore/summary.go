package objstore

import (
	"errors"
	"fmt"
	"strings"

	"strandline/internal/finding"
)

// storeWideFaults are the classes of errors that requests for many objects get alike, with their codes.
var storeWideFaults = []struct {
	class error
	code  finding.Code
}{
	{ErrEncryptionKey, CodeEncryptionKey}, // first, because it is also an ErrAccess
	{ErrAccess, CodeAccess},
	{ErrNoBucket, CodeNoBucket},
	{ErrThrottled, CodeThrottled},
	{ErrUnavailable, CodeUnavailable},
	{ErrStalled, CodeStalled},
	{ErrFull, CodeFull},
}

// The codes of storeWideFaults.
const (
	CodeEncryptionKey finding.Code = "store-cannot-use-its-key"
	CodeAccess        finding.Code = "store-denies-access"
	CodeNoBucket      finding.Code = "store-lacks-the-bucket"
	CodeThrottled     finding.Code = "store-throttles"
	CodeUnavailable   finding.Code = "store-is-unavailable"
	CodeStalled       finding.Code = "store-stalls"
	CodeFull          finding.Code = "store-is-full"
)

// CodePartsRemain is the finding of an AbortUploads that fails.
const CodePartsRemain finding.Code = "upload-parts-remain"

// codeWrongSetting is the fault of an ErrInvalid that has a remedy.
const codeWrongSetting finding.Code = "store-refuses-a-setting"

// Summary words an error for a status report. All requests that fail for one fault of the whole store get the same
// text. That text lacks the verb, the key, the request id and what callers have put before the error. Any other error
// keeps its text. Logs should have the error itself.
func Summary(err error) string {
	if inner := innermost(err); FaultCode(inner) != "" {
		return DescribeInContext("", inner).Text
	}
	return DescribeInContext("", err).Text
}

// DescribeInContext returns a finding that words err like Summary, but keeps what callers have added to the store's
// error.
func DescribeInContext(code finding.Code, err error) finding.Finding {
	f := finding.Finding{Code: code, Text: err.Error(), Cause: FaultCode(err)}
	if f.Cause == "" {
		return f
	}
	e, _ := errors.AsType[*Error](err)
	general := *e
	general.Op, general.Key = "a request", ""
	general.Cause = e.generalCause()
	f.Text = strings.ReplaceAll(err.Error(), e.Error(), general.Error())
	f.Brief = strings.ReplaceAll(err.Error(), e.Error(), finding.SeeStoreError)
	return f
}

// FaultCode returns the code of the fault of the whole store that err reports, or "" for any other error.
func FaultCode(err error) finding.Code {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		return ""
	}
	if errors.Is(e.Class, ErrInvalid) && e.Remedy != "" {
		return codeWrongSetting
	}
	for _, fault := range storeWideFaults {
		if errors.Is(e.Class, fault.class) {
			return fault.code
		}
	}
	return ""
}

// generalCause returns the driver's error without what differs between requests. Libraries put request ids, URLs and
// local ports into the outer errors.
func (e *Error) generalCause() error {
	if e.Cause == nil || errors.Is(e.Class, ErrStalled) { // the cause of a stall is its duration
		return nil
	}
	text := Summary(innermost(e.Cause))
	if e.Key != "" {
		text = strings.ReplaceAll(text, "/"+e.Key, "/...") // a refusal by a policy can name the object
	}
	return errors.New(text)
}

// innermost unwraps err until it wraps no error, or several. An *Error counts as wrapping several.
func innermost(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err
}

// briefCauseRunes is how much of the driver's error Brief keeps.
const briefCauseRunes = 100

// Brief words the error in one short sentence, for the list of events. It has no remedy, and names the request only
// if the fault is not one of the whole store.
func (e *Error) Brief() string {
	text := fmt.Sprint(e.Class)
	if FaultCode(e) == "" && e.Key != "" {
		text = fmt.Sprintf("%s %q: %s", e.Op, e.Key, text)
	}
	cause := e.generalCause()
	if cause == nil {
		return text
	}
	runes := []rune(cause.Error())
	if len(runes) > briefCauseRunes {
		return fmt.Sprintf("%s (%s...)", text, string(runes[:briefCauseRunes]))
	}
	return fmt.Sprintf("%s (%v)", text, cause)
}
