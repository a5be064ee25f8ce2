//! Compiles `src/allocator.c` into `atoll`.

fn main() {
    println!("cargo:rerun-if-changed=src/allocator.c");
    let mut build = cc::Build::new();
    for object in build.file("src/allocator.c").compile_intermediates() {
        println!("cargo:rustc-link-arg-bins={}", object.display());
    }
}
