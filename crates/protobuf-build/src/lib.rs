//! The part of the `protobuf-build` API that `raft-proto`'s build script uses, without `protoc`.
//!
//! The workspace's `[patch]` section substitutes this crate for the published `protobuf-build`,
//! which needs `protoc` 3, bundles no binary for Apple Silicon, and rejects newer versions. This
//! crate feeds the same code generator from a parser written in Rust.

use protobuf_codegen_pure::Codegen;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

/// The start of the call that generated code uses to read an enum field. It accepts unknown values.
const READ_ANY_VALUE: &str =
    "::protobuf::rt::read_proto3_enum_with_unknown_fields_into(wire_type, is, &mut ";

/// Generates Rust code from a directory of `.proto` files.
#[derive(Debug, Default)]
pub struct Builder {
    directory: PathBuf,
    includes: Vec<String>,
}

impl Builder {
    /// Creates a builder with no input files.
    pub fn new() -> Self {
        Self::default()
    }

    /// Uses every file in `directory` as input.
    pub fn search_dir_for_protos(&mut self, directory: &str) -> &mut Self {
        self.directory = directory.into();
        self
    }

    /// Sets the directories in which imports are looked up.
    pub fn includes(&mut self, directories: &[String]) -> &mut Self {
        self.includes = directories.to_vec();
        self
    }

    /// Does nothing, because Google's standard definitions are built into the parser.
    pub fn include_google_protos(&mut self) -> &mut Self {
        self
    }

    /// Writes a module for each file, and `mod.rs`, into `$OUT_DIR/protos`.
    ///
    /// # Panics
    /// Panics if a file can't be read, parsed or written.
    pub fn generate(&self) {
        let output = env::var_os("OUT_DIR").expect("cargo sets it for build scripts");
        if let Err(error) = self.write(&Path::new(&output).join("protos")) {
            panic!("cannot translate the files in {}: {error}", self.directory.display());
        }
    }

    fn write(&self, output: &Path) -> io::Result<()> {
        fs::create_dir_all(output)?;
        let mut modules = String::new();
        for entry in fs::read_dir(&self.directory)? {
            let input = entry?.path();
            Codegen::new().includes(&self.includes).input(&input).out_dir(output).run()?;
            let name = input.file_stem().unwrap_or_default().display();
            let module = output.join(format!("{name}.rs"));
            let code: String = fs::read_to_string(&module)?.lines().map(strict).collect();
            fs::write(module, code)?;
            modules += &format!("pub mod {name};\n");
        }
        fs::write(output.join("mod.rs"), modules)
    }
}

/// Rewrites a line of generated code so that an unknown enum value is an error, as raft expects.
/// The original code would treat it as the enum's first variant.
fn strict(line: &str) -> String {
    let field =
        line.trim_start().strip_prefix(READ_ANY_VALUE).and_then(|rest| rest.split(',').next());
    match field {
        None => format!("{line}\n"),
        Some(field) => format!(
            "match wire_type {{ ::protobuf::wire_format::WireTypeVarint => {field} = \
             is.read_enum()?, other => return Err(::protobuf::rt::unexpected_wire_type(other)) }}\n"
        ),
    }
}
