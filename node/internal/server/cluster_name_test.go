package server

import "testing"

func TestRepliesNameTheirCluster(t *testing.T) {
	m := startOne(t, withAllTokens)
	want := m.node.Status().Cluster.String()

	for _, r := range []reply{
		do(t, m, "PUT", "/k", "v", "Authorization", "Bearer app"), do(t, m, "GET", "/k", ""), do(t, m, "HEAD", "/livez", ""),
	} {
		if got := r.h.Get(headerCluster); got != want {
			t.Errorf("%s names the cluster %q, want %s", r.what, got, want)
		}
	}
}

func TestAWriteForAnotherClusterHasNoEffect(t *testing.T) {
	m := startOne(t, nil)

	do(t, m, "PUT", "/k", "v", headerCluster, "0123456789abcdef").wantError(t, 503, "other_cluster")
	do(t, m, "GET", "/k", "", headerCluster, m.node.Status().Cluster.String()).want(t, 404)
}
