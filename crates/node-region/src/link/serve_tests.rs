//! Tests of a whole outgoing link.
