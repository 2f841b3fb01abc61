package deployment

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"time"
)

// This file makes the tokens and certificates of a deployment. They protect nothing, and are the same in each run, so that a seed repeats it.

const (
	tokenFile       = "/etc/raftd/token"
	appTokenFile    = "/etc/raftd/app-token"
	rightsFile      = "/etc/raftd/rights.json"
	certificateFile = "/etc/raftd/node.pem"
	keyFile         = "/etc/raftd/node-key.pem"
	caFile          = "/etc/raftd/ca.pem"
)

const (
	fullToken        = "full-access-token-of-the-lab"
	applicationToken = "application-token-of-the-lab"
)

// Token returns the full-access token, or an empty string for an open cluster.
func (d Deployment) Token() string {
	if d.Tokens == Open {
		return ""
	}
	return fullToken
}

// ApplicationToken returns the token that allows only operations on keys, or an empty string if the cluster has none.
func (d Deployment) ApplicationToken() string {
	if d.Tokens != AppToken && d.Tokens != RightsToken {
		return ""
	}
	return applicationToken
}

// Files returns the files that [Deployment.Args] names, by path.
func (d Deployment) Files(node string) map[string][]byte {
	files := map[string][]byte{}
	if d.Tokens != Open {
		files[tokenFile] = []byte(fullToken + "\n")
		files[appTokenFile] = []byte(applicationToken + "\n")
		files[rightsFile] = fmt.Appendf(nil, `[{"name": "lab", "token": %q, "write": ["*"]}]`, applicationToken)
	}
	if !d.TLS {
		return files
	}

	ca := newIdentity("ca")
	ca.certificate.IsCA = true
	ca.certificate.BasicConstraintsValid = true
	ca.certificate.KeyUsage = x509.KeyUsageCertSign
	own := newIdentity(node)
	own.certificate.DNSNames = []string{node}
	own.certificate.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}

	files[caFile] = ca.sign(ca)
	files[certificateFile] = ca.sign(own)
	files[keyFile] = encode("PRIVATE KEY")(x509.MarshalPKCS8PrivateKey(own.key))
	return files
}

// identity is a key, and the template of its certificate.
type identity struct {
	key         ed25519.PrivateKey // its signatures need no random numbers
	certificate *x509.Certificate
}

// newIdentity returns an identity that is valid on each day on which virtual time can begin.
func newIdentity(name string) identity {
	seed := sha256.Sum256([]byte(name))
	return identity{ed25519.NewKeyFromSeed(seed[:]), &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(seed[:8]), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Date(1999, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Date(2101, 1, 1, 0, 0, 0, 0, time.UTC),
	}}
}

// sign returns the certificate of the subject in PEM.
func (ca identity) sign(subject identity) []byte {
	return encode("CERTIFICATE")(x509.CreateCertificate(nil, subject.certificate, ca.certificate, subject.key.Public(), ca.key))
}

// encode returns a function that converts DER to PEM. Its inputs are constant, so an error is a bug.
func encode(kind string) func([]byte, error) []byte {
	return func(der []byte, err error) []byte {
		if err != nil {
			panic(err)
		}
		return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
	}
}
