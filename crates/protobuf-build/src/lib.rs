//! What the build script of `raft-proto` calls, without `protoc`.
//!
//! `[patch]` in the workspace's manifest puts this crate in the place of the published
//! `protobuf-build`. That one runs `protoc` 3: it has none for Apple Silicon, and refuses newer
//! ones. Here a parser in Rust feeds the same code generator.

use protobuf_codegen_pure::Codegen;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

/// The generator's call for a field with an enumeration. It accepts unknown values.
const READ_ANY_VALUE: &str =
    "::protobuf::rt::read_proto3_enum_with_unknown_fields_into(wire_type, is, &mut ";

/// The `.proto` files to translate.
#[derive(Debug, Default)]
pub struct Builder {
    directory: PathBuf,
    includes: Vec<String>,
}

impl Builder {
    /// Starts without files.
    pub fn new() -> Self {
        Self::default()
    }

    /// Chooses all files of this directory.
    pub fn search_dir_for_protos(&mut self, directory: &str) -> &mut Self {
        self.directory = directory.into();
        self
    }

    /// Sets the directories in which imports are looked up.
    pub fn includes(&mut self, directories: &[String]) -> &mut Self {
        self.includes = directories.to_vec();
        self
    }

    /// Changes nothing: the parser contains Google's definitions.
    pub fn include_google_protos(&mut self) -> &mut Self {
        self
    }

    /// Writes a module for each file, and `mod.rs`, into `$OUT_DIR/protos`.
    ///
    /// # Panics
    /// If a file cannot be read, understood or written.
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

/// Makes an unknown value of an enumeration an error, as raft expects. The generator's code would
/// read it as the first value.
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
