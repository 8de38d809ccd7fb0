package archive

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

const (
	stsTimeout = 30 * time.Second
	// metadataTimeout is short because, outside a cloud, requests to the metadata service time out.
	metadataTimeout = 3 * time.Second
	// staticRefresh is how often credentials without an expiry are reloaded, so that their files can be
	// rotated.
	staticRefresh = time.Minute
)

// credentialChain provides credentials from the first configured source, in the same order as Amazon's
// SDKs. Unlike the chain of the S3 library, it returns an error if that source fails, instead of falling
// back to another identity or to anonymous access.
type credentialChain struct{ credentials.Expiry }

// Retrieve implements credentials.Provider.
func (c *credentialChain) Retrieve() (credentials.Value, error) {
	return c.RetrieveWithCredContext(&credentials.CredContext{})
}

// RetrieveWithCredContext implements credentials.Provider.
func (c *credentialChain) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	from, err := findSource()
	if err != nil {
		return credentials.Value{}, err
	}
	client := &http.Client{Timeout: stsTimeout}
	value, err := from.retrieve(&credentials.CredContext{Context: cc.Context, Client: client})
	if err == nil {
		c.SetExpiration(cmp.Or(value.Expiration, time.Now().Add(staticRefresh)), credentials.DefaultExpiryWindow)
	}
	return value, err
}

// source is where credentials come from.
type source struct {
	name string
	get  func(*credentials.CredContext) (credentials.Value, error)
}

func (s *source) retrieve(cc *credentials.CredContext) (credentials.Value, error) {
	value, err := s.get(cc)
	if err == nil && (value.AccessKeyID == "" || value.SecretAccessKey == "") {
		err = errors.New("there is no access key with a secret")
	}
	if err != nil {
		return credentials.Value{}, fmt.Errorf("credentials from %s: %w", s.name, err)
	}
	return value, nil
}

// findSource returns the first source that is configured. It does not connect.
func findSource() (*source, error) {
	keys, _ := (&credentials.EnvAWS{}).RetrieveWithCredContext(nil)
	if keys.AccessKeyID != "" || keys.SecretAccessKey != "" {
		if keys.SignerType.IsAnonymous() {
			return nil, errors.New("AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY must both be set")
		}
		return environmentSource(), nil
	}
	if os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "" {
		role := &credentials.IAM{Endpoint: stsEndpoint()}
		return &source{"AWS_WEB_IDENTITY_TOKEN_FILE", role.RetrieveWithCredContext}, nil
	}
	if from, err := profileSource(cmp.Or(os.Getenv("AWS_PROFILE"), "default"), nil); from != nil || err != nil {
		return from, err
	}
	return metadataSource()
}

func environmentSource() *source {
	return &source{"AWS_ACCESS_KEY_ID", (&credentials.EnvAWS{}).RetrieveWithCredContext}
}

// metadataSource returns the source for the container's IAM role if one is configured, and otherwise for
// the machine's role.
func metadataSource() (*source, error) {
	// These services are local, so their transport has no proxy.
	transport := &http.Transport{DisableKeepAlives: true}
	role := &credentials.IAM{Client: &http.Client{Timeout: metadataTimeout, Transport: transport}}
	for _, variable := range []string{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"} {
		if os.Getenv(variable) != "" {
			return &source{variable, role.RetrieveWithCredContext}, nil
		}
	}
	if strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		return nil, errors.New("no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE")
	}
	role.Endpoint = strings.TrimRight(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
	const name = "the role of this machine (neither AWS_ACCESS_KEY_ID nor AWS_PROFILE is set)"
	return &source{name, role.RetrieveWithCredContext}, nil
}

// profileSource returns the source of credentials for the named AWS profile. It returns nil if the profile
// configures no credentials and the next source should be tried. via lists the profiles whose
// source_profile settings led to this profile.
func profileSource(name string, via []string) (*source, error) {
	keys, err := readProfile(name)
	if err != nil {
		return nil, err
	}
	file := &credentials.FileAWSCredentials{Profile: name}
	from := &source{fmt.Sprintf("the profile %q", name), file.RetrieveWithCredContext}
	switch {
	// A profile may name itself as source_profile, so its role is assumed only on the first visit.
	case keys["role_arn"] != "" && !slices.Contains(via, name):
		from.get, err = assumeRole(keys, append(via, name))
		return from, err
	case cmp.Or(keys["aws_access_key_id"], keys["credential_process"], keys["sso_role_name"]) != "":
		return from, nil
	// The profile has no credential settings, so the next source is tried.
	case len(via) == 0 && (name == "default" || len(keys) > 0):
		return nil, nil
	}
	return nil, fmt.Errorf(
		"%s has no credentials in AWS_SHARED_CREDENTIALS_FILE or AWS_CONFIG_FILE, by default in ~/.aws", from.name)
}

// assumeRole returns a function that gets the credentials of the role in a profile.
func assumeRole(
	keys map[string]string, via []string,
) (func(*credentials.CredContext) (credentials.Value, error), error) {
	session := cmp.Or(keys["role_session_name"], "kissvdb")
	var base *source
	var err error
	switch {
	case keys["web_identity_token_file"] != "":
		role := &credentials.IAM{Endpoint: stsEndpoint()}
		role.EKSIdentity.TokenFile = keys["web_identity_token_file"]
		role.EKSIdentity.RoleARN = keys["role_arn"]
		role.EKSIdentity.RoleSessionName = session
		return role.RetrieveWithCredContext, nil
	case keys["source_profile"] != "":
		base, err = profileSource(keys["source_profile"], via)
	case keys["credential_source"] == "Environment":
		base = environmentSource()
	case keys["credential_source"] != "":
		base, err = metadataSource()
	default:
		err = fmt.Errorf("the role %s needs source_profile, credential_source or web_identity_token_file",
			keys["role_arn"])
	}
	return func(cc *credentials.CredContext) (credentials.Value, error) {
		caller, err := base.retrieve(cc)
		if err != nil {
			return caller, err
		}
		return (&credentials.STSAssumeRole{STSEndpoint: stsEndpoint(), Options: credentials.STSAssumeRoleOptions{
			AccessKey: caller.AccessKeyID, SecretKey: caller.SecretAccessKey, SessionToken: caller.SessionToken,
			Location: stsRegion(), RoleARN: keys["role_arn"], RoleSessionName: session, ExternalID: keys["external_id"],
		}}).RetrieveWithCredContext(cc)
	}, err
}

// readProfile returns the settings of the named profile from the AWS config and credentials files. An
// unreadable file at the default path counts as absent, because a service often has no access to a home
// directory.
func readProfile(name string) (map[string]string, error) {
	keys := map[string]string{}
	home, _ := os.UserHomeDir()
	for _, file := range [][2]string{{"AWS_CONFIG_FILE", "config"}, {"AWS_SHARED_CREDENTIALS_FILE", "credentials"}} {
		named := os.Getenv(file[0])
		path := cmp.Or(named, filepath.Join(cmp.Or(home, "/"), ".aws", file[1]))
		text, err := os.ReadFile(path)
		if err != nil && named != "" && !errors.Is(err, os.ErrNotExist) {
			return nil, fmt.Errorf("%s: %w", file[0], err)
		}
		sections, err := ini.Load(text)
		if err != nil {
			// The parser's error is omitted because it may quote a secret.
			return nil, fmt.Errorf("%s is not an INI file", path)
		}
		for _, section := range []string{name, "profile " + name} {
			maps.Copy(keys, sections.Section(section).KeysHash())
		}
	}
	return keys, nil
}

func stsRegion() string {
	return cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), "us-east-1")
}

// stsEndpoint returns the URL of the service that issues the credentials of roles.
func stsEndpoint() string {
	amazon := "https://sts." + stsRegion() + ".amazonaws.com"
	if strings.HasPrefix(stsRegion(), "cn-") {
		amazon += ".cn"
	}
	return cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), os.Getenv("AWS_ENDPOINT_URL"), amazon)
}
