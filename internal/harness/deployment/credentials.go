package deployment

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"strings"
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

// CredentialFiles returns a pattern for the paths of [Deployment.Files], or an empty string if there are none.
func (d Deployment) CredentialFiles() string {
	if d.Tokens == Open && !d.TLS {
		return ""
	}
	return "/etc/raftd/*"
}

// Files returns the files that [Deployment.Args] names, by path. Each list of tokens ends with that of the lab's clients, which never changes.
func (d Deployment) Files(node string, r Rotation) map[string][]byte {
	files := map[string][]byte{}
	if d.Tokens != Open {
		var rights []string
		for _, token := range r.tokens(applicationToken) {
			rights = append(rights, fmt.Sprintf(`{"name": "lab", "token": %q, "write": ["*"]}`, token))
		}
		files[rightsFile] = []byte("[" + strings.Join(rights, ", ") + "]")
		files[tokenFile] = []byte(strings.Join(r.tokens(fullToken), "\n") + "\n")
		files[appTokenFile] = []byte(strings.Join(r.tokens(applicationToken), "\n") + "\n")
	}
	if !d.TLS {
		return files
	}

	own := newIdentity(fmt.Sprint(node, "-", r.issuing()))
	own.certificate.NotAfter = r.Expiry()
	own.certificate.DNSNames = []string{node}
	own.certificate.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}

	for _, generation := range r.trusted() {
		ca := newCA(generation)
		files[caFile] = append(files[caFile], ca.sign(ca)...)
	}
	files[certificateFile] = newCA(r.issuing()).sign(own)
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
		NotBefore: time.Date(1999, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Date(2201, 1, 1, 0, 0, 0, 0, time.UTC),
	}}
}

func newCA(generation int) identity {
	ca := newIdentity(fmt.Sprint("ca-", generation))
	ca.certificate.IsCA = true
	ca.certificate.BasicConstraintsValid = true
	ca.certificate.KeyUsage = x509.KeyUsageCertSign
	return ca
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
