package kraft

// Types of the records about users and what they may do.
const (
	tokenRecord      = 10
	userRecord       = 11
	quotaRecord      = 14
	aclRecord        = 18
	removeACLRecord  = 19
	removeUserRecord = 22
)

// ACL is one access control entry, with Kafka's numbers.
type ACL struct {
	ResourceType, PatternType, Operation, Permission int8
	Resource, Principal, Host                        string
}

// User names a SCRAM credential: a user has at most one for each mechanism.
type User struct {
	Name      string
	Mechanism int8
}

// Credential is what a server keeps of a SCRAM password (RFC 5802).
type Credential struct {
	Salt, StoredKey, ServerKey []byte
	Iterations                 int32
}

// access applies a record about ACLs, users or quotas, and skips any other.
func (k *Metadata) access(kind uint64, f *fields) {
	switch kind {
	case aclRecord:
		id := f.id()
		acl := ACL{ResourceType: f.int8(), Resource: f.text(), PatternType: f.int8(), Principal: f.text(), Host: f.text(),
			Operation: f.int8(), Permission: f.int8()}
		if !f.bad {
			k.ACLs[id] = acl
		}
	case removeACLRecord:
		delete(k.ACLs, f.id())
	case userRecord:
		user := User{Name: f.text(), Mechanism: f.int8()}
		c := Credential{Salt: []byte(f.text()), StoredKey: []byte(f.text()), ServerKey: []byte(f.text()),
			Iterations: f.int32()}
		if !f.bad {
			k.Users[user] = c
		}
	case removeUserRecord:
		delete(k.Users, User{Name: f.text(), Mechanism: f.int8()})
	case quotaRecord:
		k.quota(f)
	case tokenRecord:
		k.Unread["delegation tokens"] = true
	}
}

func (f *fields) int8() int8 { return int8(f.bytes(1)[0]) }
