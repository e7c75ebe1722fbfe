package safefile

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"

	"google.golang.org/grpc/credentials"
)

// TLS says how the connection is encrypted, by the names of PEM files. They are read for each new connection, so
// renewed files are used without a restart.
type TLS struct {
	// CA holds the authorities that may vouch for the server. Default: those of the system.
	CA string
	// Certificate and Key name the caller. Without them a token does, or nothing.
	Certificate string
	Key         string
	// ServerName is the name that the server's certificate must have. Default: the host of the address that is used.
	// For several addresses, give the name that the certificates of all replicas share.
	ServerName string
}

// fileCredentials are the credentials of a connection with TLS from files.
type fileCredentials struct{ files TLS }

// config reads the files.
func (c *fileCredentials) config() (*tls.Config, error) {
	found := &tls.Config{ServerName: c.files.ServerName, MinVersion: tls.VersionTLS12}
	if c.files.CA != "" {
		text, err := os.ReadFile(c.files.CA)
		if err != nil {
			return nil, err
		}
		found.RootCAs = x509.NewCertPool()
		if !found.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s holds no certificate as PEM", c.files.CA)
		}
	}
	if (c.files.Certificate == "") != (c.files.Key == "") {
		return nil, errors.New("a certificate needs its key, and a key its certificate")
	}
	if c.files.Certificate != "" {
		pair, err := tls.LoadX509KeyPair(c.files.Certificate, c.files.Key)
		if err != nil {
			return nil, fmt.Errorf("%s and %s: %w", c.files.Certificate, c.files.Key, err)
		}
		// Go would hold back one of Certificates whose authority the server does not name, and the server could not say
		// what is wrong with it.
		found.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return found, nil
}

func (c *fileCredentials) ClientHandshake(
	ctx context.Context, authority string, conn net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	config, err := c.config()
	if err != nil {
		return nil, nil, err
	}
	return credentials.NewTLS(config).ClientHandshake(ctx, authority, conn)
}

func (c *fileCredentials) ServerHandshake(net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.New("safefile: these are credentials of a client")
}

func (c *fileCredentials) Info() credentials.ProtocolInfo {
	return credentials.NewTLS(&tls.Config{ServerName: c.files.ServerName}).Info()
}

func (c *fileCredentials) Clone() credentials.TransportCredentials {
	return &fileCredentials{c.files}
}

func (c *fileCredentials) OverrideServerName(name string) error {
	c.files.ServerName = name
	return nil
}
