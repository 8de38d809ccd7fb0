package web

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// firefoxPreferences keep Firefox from resolving names, and from work that no test needs.
const firefoxPreferences = `
user_pref("network.dns.disabled", true);
user_pref("network.trr.mode", 5);
user_pref("network.proxy.type", 0);
user_pref("network.captive-portal-service.enabled", false);
user_pref("network.connectivity-service.enabled", false);
user_pref("datareporting.policy.dataSubmissionEnabled", false);
user_pref("browser.aboutwelcome.enabled", false);
user_pref("browser.preonboarding.enabled", false);
user_pref("browser.newtabpage.enabled", false);
user_pref("browser.startup.homepage_override.mstone", "ignore");
user_pref("dom.ipc.processPrelaunch.enabled", false);
`

// openInFirefox shows a page in a headless Firefox until t ends. The browser accepts the certificate of
// writeCertificate from the servers at the trusted URLs.
func openInFirefox(t *testing.T, page string, trusted ...string) {
	t.Helper()
	profile := t.TempDir()
	err := errors.Join(os.WriteFile(filepath.Join(profile, "user.js"), []byte(firefoxPreferences), 0o600),
		os.WriteFile(filepath.Join(profile, "cert_override.txt"), []byte(certificateExceptions(trusted)), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("firefox-esr", "--headless", "--no-remote", "--profile", profile, page)
	cmd.Env = append(os.Environ(), "HOME="+profile, "MOZ_CRASHREPORTER_DISABLE=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	log := harness.NewLog(t)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		// Wait returns an error because the process was killed.
		_ = cmd.Wait()
	})
}

// certificateExceptions returns the file in which Firefox keeps the certificates that its user has accepted.
func certificateExceptions(urls []string) (file string) {
	server := httptest.NewTLSServer(nil)
	server.Close()
	fingerprint := strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(server.Certificate().Raw)), " ", ":")
	const sha256OID = "OID.2.16.840.1.101.3.4.2.1"
	for _, url := range urls {
		if address, secure := strings.CutPrefix(url, "https://"); secure {
			file += fmt.Sprintf("%s:\t%s\t%s\t\n", address, sha256OID, fingerprint)
		}
	}
	return file
}
