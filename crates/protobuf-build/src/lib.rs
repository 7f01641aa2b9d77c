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
/// Part of the name of every function that accepts unknown enum values, such as the one for lists.
const ANY_VALUE_READERS: &str = "_enum_with_unknown_fields_into";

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
    /// Panics if a file can't be read, parsed or written, or if its generated code can't be made to
    /// reject unknown enum values.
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
            let code = strict(&fs::read_to_string(&module)?)?;
            fs::write(module, code)?;
            modules += &format!("pub mod {name};\n");
        }
        fs::write(output.join("mod.rs"), modules)
    }
}

/// Rewrites generated code so that an unknown enum value is an error, as raft expects. The original
/// code would treat it as the enum's first variant.
///
/// This matches the generator's text, so it fails if it finds nothing to rewrite or misses a call.
fn strict(code: &str) -> io::Result<String> {
    let rewritten: String = code.lines().map(strict_line).collect();

    let problem = if code.lines().all(|line| enum_field(line).is_none()) {
        format!("no line of the generated code starts with `{READ_ANY_VALUE}`")
    } else if let Some(line) = rewritten.lines().find(|line| line.contains(ANY_VALUE_READERS)) {
        format!("`{}` would accept unknown enum values", line.trim())
    } else {
        return Ok(rewritten);
    };
    Err(io::Error::other(format!(
        "{problem}; build with --locked, or update crates/protobuf-build for the new generator"
    )))
}

/// Returns the enum field that a line of generated code reads, if any.
fn enum_field(line: &str) -> Option<&str> {
    line.trim_start().strip_prefix(READ_ANY_VALUE)?.split(',').next()
}

fn strict_line(line: &str) -> String {
    match enum_field(line) {
        None => format!("{line}\n"),
        Some(field) => format!(
            "match wire_type {{ ::protobuf::wire_format::WireTypeVarint => {field} = \
             is.read_enum()?, other => return Err(::protobuf::rt::unexpected_wire_type(other)) }}\n"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Generates the code for a message with these fields.
    fn generate(fields: &str) -> io::Result<String> {
        let (input, output) = (tempfile::tempdir()?, tempfile::tempdir()?);
        let definition =
            format!("syntax = 'proto3'; enum Kind {{ A = 0; }} message Sample {{ {fields} }}");
        fs::write(input.path().join("sample.proto"), definition)?;

        let directory = input.path().display().to_string();
        Builder::new()
            .search_dir_for_protos(&directory)
            .includes(&[directory])
            .write(output.path())?;
        fs::read_to_string(output.path().join("sample.rs"))
    }

    #[test]
    fn every_enum_field_is_read_strictly() {
        let code = generate("Kind first = 1; Kind second = 2;").expect("generated");
        assert!(code.contains("self.first = is.read_enum()?"));
        assert!(code.contains("self.second = is.read_enum()?"));
    }

    #[test]
    fn code_with_nothing_to_rewrite_is_an_error() {
        let error = generate("uint64 number = 1;").expect_err("nothing matches");
        assert!(error.to_string().starts_with("no line of the generated code"), "{error}");
    }

    #[test]
    fn a_call_that_is_not_rewritten_is_an_error() {
        let error = generate("Kind one = 1; repeated Kind many = 2;").expect_err("one is missed");
        assert!(error.to_string().contains("self.many"), "{error}");
    }
}
