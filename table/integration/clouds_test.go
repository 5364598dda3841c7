package integration

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/tiering/objstore/objstoretest"
)

func TestTablesOnGoogleAndAzure(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		start func(testing.TB) *objstoretest.Emulator
		root  string
	}{
		"Google": {objstoretest.StartFakeGCS, "gs://shared"},
		"Azure":  {objstoretest.StartAzurite, "abfss://shared@testaccount.dfs.core.windows.net"},
	} {
		t.Run(name, func(t *testing.T) {
			if name == "Azure" { // the gate has the driver's own tests, and Azure's URLs in table/warehouse
				kit.OnlyLong(t)
			}
			emulator := c.start(t)
			s := newSite(t, nil)
			proxy := kit.StartProxy(t, strings.TrimPrefix(emulator.Config.Endpoint, "http://"))
			proxy.Set(func(r *http.Request) kit.Fault {
				isWrite := r.Method == http.MethodPut || r.Method == http.MethodPost
				if isWrite && r.URL.Query().Get("kmsKeyName")+r.Header.Get("X-Ms-Encryption-Scope") != "ours" {
					t.Errorf("%s %s names no key", r.Method, r.URL)
				}
				return kit.Fault{}
			})
			settings := emulator.Properties("tier")
			settings["remote.store.endpoint"], settings["remote.store.kms.key.id"] = "http://"+proxy.Addr, "ours"
			for key, value := range settings {
				s.flags = append(s.flags, "--set", key+"="+value)
			}
			s.cli("", "topic", "create", "events")
			s.warehouse = emulator.URL("tier/tables")
			require.Contains(t, s.fails(2, "run", "events"), "inside the tier")

			s.warehouse = emulator.URL("tables")
			for run := range 2 {
				s.produce(numbered("events", 0, 10*run, 10)...)
				s.copyAll("events")
			}
			got := s.status("events")
			require.Equal(t, 20, got.Rows)
			require.Contains(t, got.Query, "'"+c.root+"/tables/strandline/events'")
		})
	}
}
