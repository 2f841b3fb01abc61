package deployment

import (
	"crypto/tls"
	"crypto/x509"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"raftlab/internal/virtual/machine"
)

func drawnWith(seed uint64, isPatient bool) Deployment {
	return Draw(rand.New(rand.NewPCG(seed, 0)), isPatient)
}

func TestTheTextOfADrawnDeploymentRepeatsIt(t *testing.T) {
	for seed := range uint64(200) {
		drawn := drawnWith(seed, true)
		if parsed, err := Parse(drawn.String(), Deployment{}); err != nil || parsed != drawn {
			t.Fatalf("%s was read as %s, with the error %v", drawn, parsed, err)
		}
	}
}

func TestSettingsReplaceDrawnOnes(t *testing.T) {
	drawn := Deployment{Start: Compose, TLS: true, Memory: 64 * MiB}
	d, err := Parse("drawn,tls=false,sessions=40", drawn)
	if want := "memory=64MiB,sessions=40,start=compose"; err != nil || d.String() != want {
		t.Errorf("got %s and the error %v, want %s", d, err, want)
	}
}

func TestAWrongSettingGetsItsRule(t *testing.T) {
	for text, want := range map[string]string{
		"memroy=64MiB": "memory",
		"memory":       "memory must be a size",
		"fsync=-1s":    "fsync must be a duration",
		"start=swarm":  "start must be compose or expect",
	} {
		if _, err := Parse(text, Deployment{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want %q", text, err, want)
		}
	}
}

func TestOnlyPatientClientsGetSlowMachines(t *testing.T) {
	slow := 0
	for seed := range uint64(100) {
		if d := drawnWith(seed, false); d.Hardware != (machine.Hardware{}) {
			t.Fatalf("impatient clients got %s", d)
		}
		if drawnWith(seed, true).Hardware != (machine.Hardware{}) {
			slow++
		}
	}
	if slow < 50 {
		t.Errorf("only %d of 100 deployments for patient clients are slow", slow)
	}
}

func TestTheCAVouchesForANode(t *testing.T) {
	files := Deployment{TLS: true}.Files("n2", 0)
	pair, err := tls.X509KeyPair(files[certificateFile], files[keyFile])
	if err != nil {
		t.Fatal(err)
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(files[caFile])
	if _, err := pair.Leaf.Verify(x509.VerifyOptions{DNSName: "n2", Roots: roots}); err != nil {
		t.Error(err)
	}
}

func TestNodesOneStepOfARotationApartTrustEachOther(t *testing.T) {
	d := Deployment{TLS: true}
	for step := range Rotation(2 * rotationSteps) {
		for own, peers := range map[Rotation]Rotation{step: step + 1, step + 1: step} {
			files := d.Files("n2", own)
			pair, err := tls.X509KeyPair(files[certificateFile], files[keyFile])
			if err != nil {
				t.Fatal(err)
			}

			roots := x509.NewCertPool()
			roots.AppendCertsFromPEM(d.Files("n1", peers)[caFile])
			if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: roots}); err != nil {
				t.Errorf("a node at step %d rejects one at step %d: %v", peers, own, err)
			}
		}
	}
}

func TestEachRunGetsTheSameFiles(t *testing.T) {
	d := Deployment{TLS: true, Tokens: RightsToken}
	if first := d.Files("n1", 0); !reflect.DeepEqual(first, d.Files("n1", 0)) {
		t.Error("the files differ")
	}
}
