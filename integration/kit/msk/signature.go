package msk

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"strings"
	"time"
)

// signedRequest is a request with a signature of AWS's version 4.
type signedRequest struct {
	credential, token, date, signature string
	canonical                          string
}

// verify returns the key that has signed a request for a service. Its errors are codes of STS. The caller holds a.mu.
func (a *Account) verify(r signedRequest, service string) (*key, error) {
	id, scope, _ := strings.Cut(r.credential, "/")
	k := a.keys[id]
	if k == nil || k.token != r.token {
		return nil, errors.New("InvalidClientTokenId")
	}
	if k.expired {
		return nil, errors.New("ExpiredToken")
	}
	signedAt, err := time.Parse("20060102T150405Z", r.date)
	if err != nil || time.Since(signedAt).Abs() > 15*time.Minute {
		return nil, errors.New("RequestExpired")
	}
	wantScope := []string{r.date[:8], Region, service, "aws4_request"}
	sum := []byte("AWS4" + k.secret)
	for _, text := range append(wantScope, "AWS4-HMAC-SHA256\n"+r.date+"\n"+scope+"\n"+hash(r.canonical)) {
		mac := hmac.New(sha256.New, sum)
		mac.Write([]byte(text))
		sum = mac.Sum(nil)
	}
	if scope != strings.Join(wantScope, "/") || hex.EncodeToString(sum) != r.signature {
		return nil, errors.New("SignatureDoesNotMatch")
	}
	return k, nil
}

func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}
