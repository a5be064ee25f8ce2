//! Manifests, CRDs and the shapes of HTTP v1, as they are seen from outside.
#![recursion_limit = "256"]

mod advice;
mod compat;
mod crd_rules;
mod http_shapes;
mod manifest_errors;
mod manifest_samples;
