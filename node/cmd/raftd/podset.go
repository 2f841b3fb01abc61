package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// apiServer is the Kubernetes API server, as seen from a pod.
type apiServer struct {
	url         string
	credentials string // directory with the pod's token, its namespace and the CA of the API server
}

func apiServerOfPod() apiServer {
	address := net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT"))
	return apiServer{"https://" + address, "/var/run/secrets/kubernetes.io/serviceaccount"}
}

// apiTimeout is the timeout of one request to the Kubernetes API server.
const apiTimeout = 3 * time.Second

// podSet describes the pods that a StatefulSet should have. Kubernetes numbers them from spec.ordinals.start, by default 0.
type podSet struct {
	start, replicas int
}

func (p podSet) contains(ordinal int) bool {
	return ordinal >= p.start && ordinal < p.start+p.replicas
}

func (p podSet) String() string {
	return fmt.Sprintf("%d, starting at ordinal %d", p.replicas, p.start)
}

// leaveAdvice tells the operator how a member without a pod can leave the cluster.
const leaveAdvice = "if the remaining pods cannot start, revert the StatefulSet's replicas and ordinals.start"

// readPods asks the Kubernetes API server which pods the StatefulSet should have.
func (s *statefulSet) readPods(ctx context.Context) (podSet, error) {
	var set struct {
		Spec struct {
			Replicas *int
			Ordinals struct{ Start int }
		}
	}
	path := "statefulsets/" + s.options.statefulSet
	status, err := s.askAPI(ctx, path, &set)
	if err == nil && status == http.StatusOK {
		if set.Spec.Replicas == nil { // the API server always sets this field
			return podSet{}, errors.New("the API server returned a StatefulSet without spec.replicas")
		}
		return podSet{start: set.Spec.Ordinals.Start, replicas: *set.Spec.Replicas}, nil
	}
	if err == nil {
		err = fmt.Errorf("the API server returned status %d for GET %s", status, path)
	}
	return podSet{}, err
}

// askAPI sends a GET request for an object in the namespace of this pod, and decodes the reply if it has status 200.
func (s *statefulSet) askAPI(ctx context.Context, path string, object any) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	read := func(name string) string {
		b, err := os.ReadFile(filepath.Join(s.api.credentials, name))
		if err != nil {
			s.logger.Warn("cannot read this pod's Kubernetes service account", "error", err)
		}
		return string(b)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read("ca.crt")))
	url := fmt.Sprintf("%s/apis/apps/v1/namespaces/%s/%s", s.api.url, read("namespace"), path)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return 0, err
	}
	request.Header.Set("Authorization", "Bearer "+read("token")) // read the token for each request, because Kubernetes renews it
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	reply, err := client.Do(request)
	if err != nil {
		return 0, err
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusOK {
		return reply.StatusCode, nil
	}
	return reply.StatusCode, json.NewDecoder(reply.Body).Decode(object)
}

// ordinalOf returns the number of the pod in an address such as raftd-2.raftd:8000.
func (o *options) ordinalOf(address string) (int, bool) {
	host, _, _ := strings.Cut(address, ":")
	pod, _, _ := strings.Cut(host, ".")
	number, ok := strings.CutPrefix(pod, o.statefulSet+"-")
	ordinal, err := strconv.Atoi(number)
	return ordinal, ok && err == nil && ordinal >= 0
}

// addressOf returns the address of the pod with the given number.
func (s *statefulSet) addressOf(ordinal int) string {
	prefix := s.options.statefulSet + "-"
	return prefix + strconv.Itoa(ordinal) + strings.TrimPrefix(s.advertise, prefix+strconv.Itoa(s.ordinal))
}

// siblingOrdinal returns the number of a pod of this StatefulSet. A member may also belong to a StatefulSet with the same name in
// another namespace, which has other replicas.
func (s *statefulSet) siblingOrdinal(address string) (int, bool) {
	ordinal, ok := s.ordinalOf(address)
	return ordinal, ok && s.addressOf(ordinal) == address
}
