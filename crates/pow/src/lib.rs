//! JavaScript's `**` is the C library's `pow`, whose last bit depends on the processor. A program that links this crate has this one.

/// In place of the C library's.
#[allow(unsafe_code, reason = "it has that function's name and signature")]
#[unsafe(no_mangle)]
pub extern "C" fn pow(base: f64, exponent: f64) -> f64 {
    libm::pow(base, exponent)
}
