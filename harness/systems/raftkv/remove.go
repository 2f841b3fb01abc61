package raftkv

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"
)

// removalTimeout lets the lab ask another node in time.
const removalTimeout = 5 * time.Second

// RemoveKeys deletes all keys with a prefix. The deletion of a prefix keeps the locks, so these are deleted by their names.
func (s *System) RemoveKeys(ctx context.Context, endpoint, prefix string) error {
	ctx, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()

	tree := "/v1/kv?prefix=" + url.QueryEscape(prefix)
	if _, err := s.Call(ctx, http.MethodDelete, endpoint, tree); err != nil {
		return err
	}

	var kept page
	if err := s.get(ctx, endpoint, tree, &kept); err != nil {
		return err
	}
	for _, lock := range kept.Keys {
		if _, err := s.Call(ctx, http.MethodDelete, endpoint, "/v1/kv/"+url.PathEscape(lock.Key)); err != nil {
			return err
		}
	}
	if kept.Next != "" {
		return errors.New("raftkv: more locks are left than one page has")
	}
	return nil
}
