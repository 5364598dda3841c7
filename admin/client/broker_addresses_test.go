package client

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
)

func TestBrokerAddressesAreTried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		flags := FlagsWithDialer(func(ctx context.Context, address string) (net.Conn, error) {
			switch address {
			case "good", "shared":
				socket, _ := net.Pipe()
				return socket, nil
			case "silent":
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return nil, errors.New("refused")
		}, "good", time.Minute)
		var stderr strings.Builder
		flags.Stderr = &stderr
		broker := []string{"broker"}
		began := time.Now()
		flags.WarnOfBrokerAddresses(t.Context(), []report.Node{
			{ID: 1, Roles: broker, State: report.Active, Host: "good"},
			{ID: 2, Roles: broker, State: report.Active, Host: "closed"},
			{ID: 3, Roles: broker, State: report.Active, Host: "shared"},
			{ID: 4, Roles: broker, State: report.Sidelined, Host: "shared"},
			{ID: 5, Roles: broker, State: report.Active, Host: "silent"},
			{ID: 6, Roles: broker, State: report.Fenced, Host: "stopped"},
			{ID: 7, Roles: []string{"controller"}, State: report.Active, Host: "private"},
		})
		require.Equal(t, addressTimeout, time.Since(began))
		require.Regexp(
			t,
			`^.*closed of broker 2 .*refused.*\n.*brokers 3,4 advertise the same.*\n.*silent of broker 5 .*\n$`,
			stderr.String(),
		)
	})
}
