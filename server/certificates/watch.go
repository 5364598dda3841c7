package certificates

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"strandline/admin/report"
	"strandline/internal/chans"
	"strandline/internal/finding"
	"strandline/internal/keystore"
	"strandline/metadata/image"
)

const (
	checkInterval     = 2 * time.Second
	logRepeatInterval = day
)

// Config configures a Watch.
type Config struct {
	Listeners      map[string]*keystore.Store
	OAuthProviders map[string]*keystore.Store // by listener
	Image          func() *image.Image        // returns nil until the metadata is open
	Logger         *slog.Logger
}

// Watch reports the certificates that expire soon or have expired. It is safe for concurrent use.
type Watch struct {
	cfg     Config
	mirrors mirrorCache
	stop    context.CancelFunc
	running sync.WaitGroup
}

// Start returns a Watch, which logs each warning when it begins and then once a day.
func Start(cfg Config) *Watch {
	ctx, stop := context.WithCancel(context.Background())
	w := &Watch{cfg: cfg, stop: stop}
	logged := w.log(nil)
	w.running.Go(func() {
		for chans.Sleep(ctx, checkInterval) {
			logged = w.log(logged)
		}
	})
	return w
}

// Close ends the logging.
func (w *Watch) Close(context.Context) error {
	w.stop()
	w.running.Wait()
	return nil
}

// Warnings returns the current warnings. A nil Watch has none.
func (w *Watch) Warnings() []finding.Finding {
	if w == nil {
		return nil
	}
	byUser := map[string][]keystore.Certificate{}
	for name, store := range w.cfg.Listeners {
		byUser["listener "+name] = store.Certificates()
	}
	for name, store := range w.cfg.OAuthProviders {
		byUser["the OAuth settings of listener "+name] = store.Certificates()
	}
	if img := w.cfg.Image(); img != nil {
		for name, m := range w.mirrors.update(img.Mirrors()) {
			byUser["mirror "+name] = m.certificates
		}
	}
	return warnings(byUser, time.Now())
}

// log writes the warnings that are due. It takes and returns the time at which each was last written.
func (w *Watch) log(before map[string]time.Time) map[string]time.Time {
	logged := map[string]time.Time{}
	for _, f := range w.Warnings() {
		if at := before[f.Text]; time.Since(at) < logRepeatInterval {
			logged[f.Text] = at
			continue
		}
		logged[f.Text] = time.Now()
		if f.Code == report.CertificateExpired {
			w.cfg.Logger.Error("a certificate has expired", "detail", f.Text)
		} else {
			w.cfg.Logger.Warn("a certificate expires soon", "detail", f.Text)
		}
	}
	return logged
}
