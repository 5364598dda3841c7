package httpauth

import (
	"bufio"
	"bytes"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// FuzzRequest sends bytes as an HTTP request without a session. No page may be served, and
// no redirect may lead to another site.
func FuzzRequest(f *testing.F) {
	const host = " HTTP/1.1\r\nHost: localhost:9644\r\n"
	f.Add([]byte("GET /console/topic?name=a" + host +
		"Cookie: strandline-9644=guess\r\nSec-Fetch-Site: cross-site\r\nSec-Fetch-Dest: document\r\n\r\n"))
	f.Add([]byte("GET " + staticPath + "../topics" + host + "Forwarded: for=a\r\n\r\n"))
	f.Add([]byte("POST " + logoutPath + host + "Origin: http://[::1]:9644\r\n\r\n"))
	f.Add([]byte("POST " + loginPath + host +
		"Content-Type: application/x-www-form-urlencoded\r\nContent-Length: 46\r\n\r\n" + alice + "&next=/console/a%2Fb"))
	f.Add([]byte("POST " + loginPath + host +
		"Content-Type: multipart/form-data; boundary=b\r\nTransfer-Encoding: chunked\r\n\r\n" +
		"3c\r\n--b\r\nContent-Disposition: form-data; name=user\r\n\r\na\r\n--b--\r\n\r\n0\r\n\r\n"))
	f.Fuzz(func(t *testing.T, input []byte) {
		r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(input)))
		if err != nil {
			return
		}
		r.RemoteAddr = "127.0.0.1:7"
		synctest.Test(t, func(t *testing.T) {
			g, w := newRig(t, withPlain), httptest.NewRecorder()
			g.ServeHTTP(w, r)
			require.Empty(t, g.clients)
			require.Regexp(t, `^(/|/console/.*)?$`, w.Header().Get("Location"))
			if w.Code == http.StatusSeeOther && r.URL.Path == loginPath {
				require.Equal(t, "alice secret", r.PostFormValue("user")+" "+r.PostFormValue("password"))
			}
		})
	})
}
