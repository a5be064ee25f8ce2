//! Compiles `src/whole/chance.c` into `atoll-sim`, and into nothing else.

fn main() {
    println!("cargo:rerun-if-changed=src/whole/chance.c");
    let mut build = cc::Build::new();
    build.std("gnu2x"); // C23, by the name that older versions of clang also accept
    for object in build.file("src/whole/chance.c").compile_intermediates() {
        println!("cargo:rustc-link-arg-bin=atoll-sim={}", object.display());
    }
}
