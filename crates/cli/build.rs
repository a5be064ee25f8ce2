//! Compiles `src/allocator.c` into `atoll`.

fn main() {
    println!("cargo:rerun-if-changed=src/allocator.c");
    let mut build = cc::Build::new();
    build.std("gnu2x"); // C23, by the name that older versions of clang also accept
    for object in build.file("src/allocator.c").compile_intermediates() {
        println!("cargo:rustc-link-arg-bins={}", object.display());
    }
}
