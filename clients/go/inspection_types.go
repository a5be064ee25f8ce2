// The bodies of the inspection API. Restricted means that the caller's permissions could hide results.

package atoll

import "time"

// ConflictSearch describes one page of a search of the ledger.
type ConflictSearch struct {
	Conflicts  []Conflict `json:"conflicts"`
	Restricted bool       `json:"restricted"`
	Next       string     `json:"next,omitzero"`
}

// InspectionFailure describes why a part of a response is unavailable.
type InspectionFailure struct {
	Reason string `json:"reason"`
	Detail string `json:"detail"`
}

// InspectedValue describes a value or its absence.
type InspectedValue struct {
	Deleted bool `json:"deleted"`
	Value
}

// ConflictAction describes one way to resolve a conflict, which is available unless it has a rejection.
type ConflictAction struct {
	Action    string             `json:"action"`
	Take      string             `json:"take,omitzero"`
	Rejection *InspectionFailure `json:"rejection,omitzero"`
}

// ConflictResolution describes how a conflict was resolved.
type ConflictResolution struct {
	By     string          `json:"by"`
	Time   time.Time       `json:"time"`
	Region string          `json:"region,omitzero"`
	User   string          `json:"user,omitzero"`
	Result *InspectedValue `json:"result,omitzero"`
}

// ConflictDetail describes a conflict with its resolution and the possible actions.
type ConflictDetail struct {
	Question   Question            `json:"question"`
	Actions    []ConflictAction    `json:"actions"`
	ReplaceTag string              `json:"replaceTag,omitzero"`
	Current    *InspectedValue     `json:"current,omitzero"`
	Resolution *ConflictResolution `json:"resolution,omitzero"`
}

// PlannedResolution describes the effect of a resolution on one key or field, as excerpts.
type PlannedResolution struct {
	Place   Place  `json:"place"`
	Current string `json:"current"`
	Result  string `json:"result"`
}

// ResolutionPreview describes what a resolution would do to one page of conflicts.
type ResolutionPreview struct {
	Items      []PlannedResolution `json:"items"`
	Skipped    []Skipped           `json:"skipped"`
	Superseded int64               `json:"superseded"`
	Restricted bool                `json:"restricted"`
	Next       string              `json:"next,omitzero"`
}

// CollectionSummary describes the settings and estimated size of a collection.
type CollectionSummary struct {
	Name              string             `json:"name"`
	Type              string             `json:"type"`
	Writes            string             `json:"writes"`
	Homes             []string           `json:"homes"`
	Indexes           []string           `json:"indexes"`
	ReferencedBy      []string           `json:"referencedBy"`
	Counting          bool               `json:"counting"`
	Policy            string             `json:"policy,omitzero"`
	Keys              *int64             `json:"keys,omitzero"`
	Bytes             *int64             `json:"bytes,omitzero"`
	CountedSecondsAgo *int64             `json:"countedSecondsAgo,omitzero"`
	OpenConflicts     *int64             `json:"openConflicts,omitzero"`
	Failure           *InspectionFailure `json:"failure,omitzero"`
}

// CollectionTable describes the collections that the caller can see.
type CollectionTable struct {
	Collections []CollectionSummary `json:"collections"`
	Restricted  bool                `json:"restricted"`
}

// RedisKey describes a Redis key without its elements.
type RedisKey struct {
	Type      string    `json:"type"`
	Length    int64     `json:"length"`
	Tag       string    `json:"tag"`
	ExpiresAt time.Time `json:"expiresAt,omitzero"`
}

// KeySummary describes what a listing does not show of a key.
type KeySummary struct {
	Key      string    `json:"key"`
	Conflict string    `json:"conflict,omitzero"`
	Redis    *RedisKey `json:"redis,omitzero"`
}

// RedisElement describes a field, member or entry of a Redis key.
type RedisElement struct {
	Truncated bool   `json:"truncated"`
	Name      string `json:"name,omitzero"`
	Value     string `json:"value,omitzero"`
}

// ElementPage describes one page of a Redis key.
type ElementPage struct {
	Redis    RedisKey       `json:"redis"`
	Elements []RedisElement `json:"elements"`
	Next     string         `json:"next,omitzero"`
}

// ElementChange describes a new value for one element, or its removal. The type and tag come from a RedisKey.
type ElementChange struct {
	Collection string  `json:"collection"`
	Key        string  `json:"key"`
	Type       string  `json:"type"`
	Tag        string  `json:"tag"`
	Name       *string `json:"name,omitzero"`
	Value      *string `json:"value,omitzero"`
	Delete     bool    `json:"delete,omitzero"`
}

// CopiedItem describes a key's state in one region.
type CopiedItem struct {
	Found bool `json:"found"`
	Value
	Siblings  []Sibling `json:"siblings,omitzero"`
	ETag      string    `json:"etag,omitzero"`
	ExpiresAt time.Time `json:"expiresAt,omitzero"`
}

// KeyCopy describes one region's response about a key.
type KeyCopy struct {
	Region  string             `json:"region"`
	Item    *CopiedItem        `json:"item,omitzero"`
	Summary *KeySummary        `json:"summary,omitzero"`
	Failure *InspectionFailure `json:"failure,omitzero"`
}
