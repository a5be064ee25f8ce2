package atoll

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"math"
	"slices"
	"sync"
)

// session merges tokens instead of replacing them, because concurrent responses arrive in any order.
type session struct {
	mu       sync.Mutex
	all      string
	byRegion map[int]string
}

func newSession(token string) *session {
	return &session{all: token, byRegion: map[int]string{0: token}}
}

func (s *session) token() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all
}

func (s *session) tokenIn(region int) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byRegion[region]
}

func (s *session) observe(region int, token string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = mergeTokens(s.all, token)
	s.byRegion[region] = mergeTokens(s.byRegion[region], token)
}

// mergeTokens returns a token that covers both, or fresh if they differ in store or format.
func mergeTokens(known, fresh string) string {
	if known == fresh {
		return fresh
	}
	merged, other := parseVector(known), parseVector(fresh)
	if merged == nil || other == nil || merged.head != other.head {
		return fresh
	}
	for replica, sequence := range other.sequences {
		merged.sequences[replica] = max(merged.sequences[replica], sequence)
	}
	if len(merged.sequences) > math.MaxUint8 {
		return fresh
	}
	return merged.token()
}

// A token consists of a head (version 1, kind and store), a one-byte count, that many pairs of
// replica and sequence number, and a CRC-32C.
const (
	headBytes = 10
	pairBytes = 16
)

type vector struct {
	head      [headBytes]byte
	sequences map[uint64]uint64
}

// parseVector returns nil for an unknown format.
func parseVector(token string) *vector {
	data, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(data) <= headBytes || data[0] != 1 {
		return nil
	}
	end := headBytes + 1 + pairBytes*int(data[headBytes])
	if len(data) != end+crc32.Size || binary.BigEndian.Uint32(data[end:]) != checksum(data[:end]) {
		return nil
	}
	v := &vector{head: [headBytes]byte(data), sequences: map[uint64]uint64{}}
	for pair := range slices.Chunk(data[headBytes+1:end], pairBytes) {
		v.sequences[binary.BigEndian.Uint64(pair)] = binary.BigEndian.Uint64(pair[8:])
	}
	return v
}

func (v *vector) token() string {
	data := append(v.head[:], byte(len(v.sequences)))
	for _, replica := range slices.Sorted(maps.Keys(v.sequences)) {
		data = binary.BigEndian.AppendUint64(data, replica)
		data = binary.BigEndian.AppendUint64(data, v.sequences[replica])
	}
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(data, checksum(data)))
}

func checksum(data []byte) uint32 {
	return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))
}
