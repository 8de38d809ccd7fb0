package archive

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// identityServices returns the URL of a fake of STS, the container agent and the instance
// metadata service. The access keys that it issues identify the request.
func identityServices(t *testing.T, lifetime time.Duration, issued *atomic.Int64) string {
	expiry := func() string {
		issued.Add(1)
		return time.Now().Add(lifetime).UTC().Format(time.RFC3339)
	}
	role := func(name, header, token string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get(header) != token {
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":"secret","Token":"+session","Expiration":%q}`, name, expiry())
		}
	}
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /latest/api/token", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "v2") })
	mux.HandleFunc("GET /latest/meta-data/iam/security-credentials/{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "role") })
	mux.HandleFunc("GET /latest/meta-data/iam/security-credentials/role", role("machine", "X-aws-ec2-metadata-token", "v2"))
	mux.HandleFunc("GET /task", role("task", "Authorization", "jwt"))
	mux.HandleFunc("POST /{$}", func(w http.ResponseWriter, r *http.Request) {
		caller := r.FormValue("WebIdentityToken")
		if part := authorization.FindStringSubmatch(r.Header.Get("Authorization")); part != nil {
			caller = part[1]
		}
		fmt.Fprintf(w, `<%[1]sResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><%[1]sResult><Credentials>
			<AccessKeyId>%s-as-%s</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>+session</SessionToken>
			<Expiration>%s</Expiration></Credentials></%[1]sResult></%[1]sResponse>`, r.FormValue("Action"), caller, r.FormValue("RoleArn"), expiry())
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}

// withIdentity sets AWS environment variables and returns a target that takes its credentials from them.
// variables lists NAME=value pairs without the AWS_ prefix. In the values, $URL expands to services and $DIR to
// a directory of fixtures. The access key and session token of each request are stored in used.
func withIdentity(t *testing.T, services, variables string, used *atomic.Value) Target {
	to := proxiedTarget(t, func(w http.ResponseWriter, r *http.Request, service http.Handler) {
		if !signedWith(r, "secret") {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		used.Store(authorization.FindStringSubmatch(r.Header.Get("Authorization"))[1] + r.Header.Get("X-Amz-Security-Token"))
		service.ServeHTTP(w, r)
	})
	dir := t.TempDir()
	expand := strings.NewReplacer("$URL", services, "$DIR", dir).Replace
	for name, text := range map[string]string{
		"token":       "jwt",
		"default":     "[default]\naws_access_key_id = default\naws_secret_access_key = secret\n",
		"credentials": "[ann]\naws_access_key_id = ann\naws_secret_access_key = secret\n",
		"config": `[default]
region = eu-south-2
s3 =
  max_concurrent_requests = 20
[profile admin]
role_arn = admin
source_profile = ann
[profile pod]
role_arn = pod
web_identity_token_file = $DIR/token
[profile host]
role_arn = host
credential_source = Ec2InstanceMetadata
[profile loop]
role_arn = loop
source_profile = loop
`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(expand(text)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const base = `ACCESS_KEY_ID= SECRET_ACCESS_KEY= REGION= CONFIG_FILE=$DIR/config SHARED_CREDENTIALS_FILE=$DIR/credentials
		ENDPOINT_URL_STS=$URL EC2_METADATA_SERVICE_ENDPOINT=$URL/ EC2_METADATA_DISABLED=false`
	for _, pair := range slices.Concat(strings.Fields(base), strings.Fields(variables)) {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv("AWS_"+name, expand(value))
	}
	return to
}

func TestCredentialChain(t *testing.T) {
	const (
		web  = "WEB_IDENTITY_TOKEN_FILE=$DIR/token ROLE_ARN=web "
		task = "CONTAINER_CREDENTIALS_FULL_URI=$URL/task "
	)
	services := identityServices(t, time.Hour, new(atomic.Int64))
	for _, c := range []struct{ variables, identity, failure string }{
		{variables: web + task + "PROFILE=ann ACCESS_KEY_ID=key SECRET_ACCESS_KEY=secret", identity: "key"},
		{variables: web + task + "PROFILE=ann", identity: "jwt-as-web+session"},
		{variables: web + "ENDPOINT_URL=$URL ENDPOINT_URL_STS=", identity: "jwt-as-web+session"},
		{variables: task + "PROFILE=ann", identity: "ann"},
		{variables: task + "SHARED_CREDENTIALS_FILE=$DIR/default", identity: "default"},
		{variables: "PROFILE=admin", identity: "ann-as-admin+session"},
		{variables: "PROFILE=pod", identity: "jwt-as-pod+session"},
		{variables: "PROFILE=host", identity: "machine-as-host+session"},
		{variables: task + "CONTAINER_AUTHORIZATION_TOKEN=jwt", identity: "task+session"},
		{variables: task + "CONTAINER_AUTHORIZATION_TOKEN_FILE=$DIR/token", identity: "task+session"},
		{variables: "", identity: "machine+session"},
		{variables: "CONFIG_FILE=$DIR/none SHARED_CREDENTIALS_FILE=$DIR/none", identity: "machine+session"},

		// A failing source does not fall back to the instance role.
		{variables: "ACCESS_KEY_ID=key", failure: "must both be set"},
		{variables: "PROFILE=typo", failure: `"typo" has no credentials`},
		{variables: "PROFILE=loop", failure: `"loop" has no credentials`},
		{variables: "CONFIG_FILE=$DIR/token", failure: "is not an INI file"},
		{variables: web + "WEB_IDENTITY_TOKEN_FILE=$DIR/none", failure: "AWS_WEB_IDENTITY_TOKEN_FILE: open"},
		{variables: task, failure: "AWS_CONTAINER_CREDENTIALS_FULL_URI: 401"},
		{variables: "EC2_METADATA_DISABLED=TRUE", failure: "no credentials: set AWS_ACCESS_KEY_ID"},
		{variables: "EC2_METADATA_SERVICE_ENDPOINT=$URL/none", failure: "neither AWS_ACCESS_KEY_ID"},
	} {
		t.Run(cmp.Or(c.identity, "failure"), func(t *testing.T) {
			var used atomic.Value
			used.Store("")
			err := tryAdd(t.Context(), withIdentity(t, services, c.variables, &used), backup(1, noise(10)))
			if used.Load() != c.identity || (err != nil) != (c.failure != "") || !strings.Contains(fmt.Sprint(err), c.failure) {
				t.Errorf("%s: signed by %q, %v", c.variables, used.Load(), err)
			}
		})
	}
}

func TestCredentialsAreRenewedWhenTheyExpire(t *testing.T) {
	for lifetime, renewed := range map[time.Duration]bool{time.Hour: false, -time.Second: true} {
		var issued atomic.Int64
		b := bucketOf(t, withIdentity(t, identityServices(t, lifetime, &issued), "", new(atomic.Value)))
		for range 2 {
			if err := b.put(t.Context(), "chunk", noise(10)); err != nil {
				t.Fatal(err)
			}
		}
		if issued.Load() > 1 != renewed {
			t.Errorf("credentials that last %v were issued %d times", lifetime, issued.Load())
		}
	}
}
