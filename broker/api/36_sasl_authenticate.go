package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// saslAuthenticate refuses a SaslAuthenticate sent while no login is in progress. During a login, broker/server handles
// it.
func (*Handler) saslAuthenticate(context.Context, call, *kmsg.SASLAuthenticateRequest) *kmsg.SASLAuthenticateResponse {
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	resp.ErrorCode = kerr.IllegalSaslState.Code
	resp.ErrorMessage = new(
		"No login is in progress: the listener does not use SASL, or the connection has logged in already.")
	return resp
}
