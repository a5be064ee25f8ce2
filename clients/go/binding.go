package atoll

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// LoadBinding reads the regions, credentials and CA of a service binding in $SERVICE_BINDING_ROOT.
// The name is that of the binding or its user, and can be empty if there is only one Atoll binding.
// The token file is read for each request, so a rotated token applies immediately.
func LoadBinding(name string) (Config, error) {
	b, err := findBinding(name)
	if err != nil {
		return Config{}, err
	}
	endpoints, err := b.read("endpoints")
	if errors.Is(err, fs.ErrNotExist) {
		endpoints, err = b.read("uri")
	}
	if err != nil {
		return Config{}, invalid("cannot read the service binding: %w", err)
	}
	var config Config
	for endpoint := range strings.SplitSeq(endpoints, ",") {
		config.Regions = append(config.Regions, []string{strings.TrimSpace(endpoint)})
	}
	config.Credentials.TokenFunc = func(context.Context) (string, error) { return b.read("password") }
	config.TLS, err = b.trust()
	return config, err
}

// binding is the directory of a service binding.
type binding string

func findBinding(name string) (binding, error) {
	root := os.Getenv("SERVICE_BINDING_ROOT")
	if root == "" {
		return "", invalid("SERVICE_BINDING_ROOT is not set: set it to the directory that contains the service bindings")
	}
	entries, err := os.ReadDir(root)
	if err != nil {
		return "", invalid("cannot list the service bindings: %w", err)
	}
	var names []string
	var matches []binding
	for _, entry := range entries {
		b := binding(filepath.Join(root, entry.Name()))
		if kind, err := b.read("type"); err != nil || kind != "atoll" {
			continue
		}
		if entry.Name() == name {
			return b, nil
		}
		names = append(names, entry.Name())
		user, _ := b.read("username") // The file is optional.
		_, withoutNamespace, _ := strings.Cut(user, ".")
		if name == "" || name == user || name == withoutNamespace {
			matches = append(matches, b)
		}
	}
	if len(matches) != 1 {
		return "", invalid("cannot select an atoll service binding in %s: pass a name from %q", root, names)
	}
	return matches[0], nil
}

func (b binding) read(file string) (string, error) {
	data, err := os.ReadFile(filepath.Join(string(b), file))
	return strings.TrimSpace(strings.TrimPrefix(string(data), "\ufeff")), err
}

// trust returns nil if the binding has no CA.
func (b binding) trust() (*tls.Config, error) {
	pem, err := b.read("ca.crt")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, invalid("cannot read the service binding: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(pem)) {
		return nil, invalid("ca.crt in %s contains no PEM certificate", b)
	}
	return &tls.Config{RootCAs: roots}, nil
}
