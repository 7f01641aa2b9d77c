//! Makes the archive for any Linux, with programs and documents.

use crate::Result;
use crate::archive::{DATA, PROGRAM, Tree, gzip_with};
use crate::binaries::Programs;
use crate::checksums::write_file;
use crate::documents::Documents;
use crate::release::Release;
use crate::target::Target;
use std::path::Path;

pub(crate) fn make(
    release: &Release,
    target: &Target,
    programs: &Programs,
    documents: &Documents,
    folder: &Path,
) -> Result {
    let name = format!("ticketing-{}-{}-linux", release.project.version, target.processor);
    let mut tree = Tree::default();
    let mut add = |path: &str, mode: u32, content: &[u8]| {
        tree.add(&format!("{name}/{path}"), mode, content);
    };
    add("bin/ticketing-server", PROGRAM, &programs.server);
    add("bin/ticketing", PROGRAM, &programs.command_line);
    for file in ["README.md", "CHANGELOG.md"] {
        add(file, DATA, &release.file(file)?);
    }
    add("ticketing-server.service", DATA, &release.file("packaging/ticketing-server.service")?);
    for (file, content) in &documents.licences {
        add(&format!("licences/{file}"), DATA, content);
    }
    for (file, content) in &documents.monitoring {
        add(&format!("monitoring/{file}"), DATA, content);
    }
    for (file, page) in &documents.manuals {
        add(&format!("share/man/man1/{file}"), DATA, page);
    }
    for completion in &documents.completions {
        let path = format!("completions/{}/{}", completion.shell, completion.file_name);
        add(&path, DATA, &completion.script);
    }
    let archive = gzip_with(&tree.pack(release.time_seconds)?, programs.compression)?;
    write_file(folder, &format!("{name}.tar.gz"), &archive)
}
