package storetest

import (
	"context"

	"sekali/internal/storage/store"
)

// Alter replaces what is set for a topic, as AlterConfigs does.
func Alter(s *store.Store, id store.TopicID, set map[string]string) error {
	return Apply(s, store.EditSettings(id, func(map[string]string) (map[string]string, error) { return set, nil }))
}

// Apply makes one edit.
func Apply(s *store.Store, e store.Edit) error { return s.Apply(context.Background(), false, e)[0] }

// BeginDelete deletes a topic of a cluster, as DeleteTopics does, and does not wait for its name to be free.
func BeginDelete(s *store.Store, id store.TopicID) error {
	return s.DeleteTopics(context.Background(), []store.TopicID{id}, nil, nil)[0]
}
