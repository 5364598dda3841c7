package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMirrorIAMAllowsOnlyListedHosts(t *testing.T) {
	allowed := MirrorIAM{
		Hosts: []string{"*.Shop.example.com", "*-abc.c1.example.com", "one.example.com.", "127.0.0.1", "::1"},
	}
	for host, want := range map[string]bool{
		"b-1.shop.example.com":             true,
		"B-2.SHOP.example.com.":            true,
		"b7-abc.c1.example.com":            true,
		"one.example.com":                  true,
		"127.0.0.1":                        true,
		"::1":                              true,
		"shop.example.com":                 false,
		"a.b-1.shop.example.com":           false,
		"b-1.shop.example.com.example.net": false,
		"b-1.myshop.example.com":           false,
		"b7-abd.c1.example.com":            false,
		"127.0.0.10":                       false,
		"":                                 false,
	} {
		require.Equal(t, want, allowed.AllowsHost(host), host)
		require.False(t, MirrorIAM{}.AllowsHost(host), host)
	}
}

func TestMirrorIAMKeys(t *testing.T) {
	for name, values := range map[string]map[string]bool{
		MirrorIAMHostsKey: {
			"":                               true,
			"localhost, *.a.example.com,::1": true,
			"*":                              false,
			"a.*.com":                        false,
			"a.example.com:9098":             false,
			"a,,b":                           false,
			"[a].com":                        false,
		},
		MirrorIAMRolesKey: {
			"":                                   true,
			"arn:aws:iam::123456789012:role/a/b": true,
			"mirror":                             false,
			"arn:aws:iam::123456789012:role/*":   false,
		},
	} {
		k, _ := BrokerKey(name)
		require.Equal(t, ReadOnly, k.Dynamic, "callers must not be able to change it")
		for value, valid := range values {
			_, _, err := k.parse(value)
			require.Equal(t, valid, err == nil, "%s=%s: %v", name, value, err)
		}
	}
}
