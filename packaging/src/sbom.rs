//! Writes the software bill of materials (SBOM) of the programs, in CycloneDX format.

use crate::Result;
use crate::checksums::write_file;
use crate::dependencies::Dependency;
use crate::process::output;
use crate::release::Release;
use crate::target::{System, Target};
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;

pub(crate) fn make(
    release: &Release,
    target: &Target,
    dependencies: &[Dependency],
    folder: &Path,
) -> Result {
    let version = &release.project.version;
    let subject = format!("ticketing@{version}");
    let mut components: Vec<Value> = dependencies.iter().map(component).collect();
    components.push(rust(target)?);
    let programs = [reference("ticketing-server", version), reference("ticketing-cli", version)];
    let mut edges = vec![json!({ "ref": subject, "dependsOn": programs })];
    edges.extend(dependencies.iter().map(|package| {
        let needs = package.needs.iter().map(|(name, version)| reference(name, version));
        json!({
            "ref": reference(&package.name, &package.version),
            "dependsOn": needs.collect::<Vec<_>>(),
        })
    }));
    let bill = json!({
        "$schema": "http://cyclonedx.org/schema/bom-1.6.schema.json",
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": {
            "timestamp": release.time,
            "component": {
                "type": "application",
                "bom-ref": subject,
                "name": "ticketing",
                "version": version,
                "description": format!("ticketing-server and ticketing for {}", target.triple),
                "licenses": [{ "expression": "MIT OR Apache-2.0" }],
            },
        },
        "components": components,
        "dependencies": edges,
    });
    let text = serde_json::to_string_pretty(&bill).map_err(|error| format!("{error}"))?;
    let name =
        format!("ticketing-{version}-{}-{}.cdx.json", target.processor, target.system.name());
    write_file(folder, &name, format!("{text}\n").as_bytes())
}

fn component(package: &Dependency) -> Value {
    let mut component = json!({
        "type": "library",
        "bom-ref": reference(&package.name, &package.version),
        "name": package.name,
        "version": package.version,
        "description": package.description,
        // Older manifests write `MIT/Apache-2.0`.
        "licenses": [{ "expression": package.licence.replace('/', " OR ") }],
    });
    if let Some(checksum) = &package.checksum {
        component["hashes"] = json!([{ "alg": "SHA-256", "content": checksum }]);
        component["purl"] = reference(&package.name, &package.version).into();
    }
    component
}

/// The standard library, and the C library below it.
fn rust(target: &Target) -> Result<Value> {
    let description = match target.system {
        System::Linux => "Rust's standard library, with musl as its C library",
        System::Macos => "Rust's standard library",
        System::Windows => "Rust's standard library, with the runtime of MinGW-w64",
    };
    let version = output(Command::new("rustc").arg("--version"))?;
    let version = version.split(' ').nth(1).unwrap_or_default();
    Ok(json!({
        "type": "library",
        "bom-ref": format!("rust-std@{version}"),
        "name": "rust-std",
        "version": version,
        "description": description,
        "licenses": [{ "expression": "MIT OR Apache-2.0" }],
    }))
}

/// The package URL, by which components refer to each other.
fn reference(name: &str, version: &str) -> String {
    format!("pkg:cargo/{name}@{version}")
}
