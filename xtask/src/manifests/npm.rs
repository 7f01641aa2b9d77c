//! Writes the `package.json` in the root. npm installs only the root of a git repository, so this
//! file presents the JavaScript client there.

use super::files::Files;
use serde_json::Value;

const ROOT: &str = "package.json";
const CLIENT: &str = "clients/javascript/package.json";
const LOCK: &str = "clients/javascript/package-lock.json";
/// The client's fields that the root does not take. `type` would also apply to every script in the
/// repository that has no nearer `package.json`.
const LEFT_OUT: [&str; 5] = ["devDependencies", "files", "repository", "scripts", "type"];
/// What the build needs. The linters would only make an installation slower.
const TOOLS: [&str; 2] = ["@types/node", "typescript"];
/// Begins a field of the outermost object, as npm and Prettier format it.
const FIELD: &str = "\n  \"";

/// Fills the file from the client's own.
pub(super) fn fill(files: &mut Files) -> Result<(), String> {
    let lock = serde_json::from_str(files.text(LOCK)?).map_err(|e| format!("{LOCK}: {e}"))?;
    *files.text(ROOT)? = root(files.text(CLIENT)?, &lock)?;
    Ok(())
}

/// Fields are copied as text, because the order of the conditions in `exports` matters.
fn root(client: &str, lock: &Value) -> Result<String, String> {
    let body = client.strip_suffix("\n}\n").filter(|body| body.contains(FIELD));
    let body = body.ok_or_else(|| format!("{CLIENT}: format it with Prettier"))?;
    let is_taken = |field: &&str| !LEFT_OUT.contains(&field.split('"').next().unwrap_or_default());
    let taken = body.split(FIELD).skip(1).filter(is_taken);
    let taken: String =
        taken.map(|field| format!("{FIELD}{},", field.trim_end_matches(','))).collect();
    let mut tools = Vec::new();
    for tool in TOOLS {
        let version = lock["packages"][format!("node_modules/{tool}")]["version"].as_str();
        let version = version.ok_or_else(|| format!("{LOCK}: {tool} is missing"))?;
        tools.push(format!("    \"{tool}\": \"{version}\""));
    }
    let tools = tools.join(",\n");
    Ok(format!(
        r#"{{
  "//": "For installs from a git URL. `cargo xtask manifests` writes it from {CLIENT}.",{taken}
  "private": true,
  "files": ["dist", "LICENSE-APACHE", "LICENSE-MIT"],
  "scripts": {{
    "prepare": "node packaging/npm/prepare-client.mjs"
  }},
  "devDependencies": {{
{tools}
  }}
}}
"#
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_root_has_the_exports_in_their_order_and_no_type() {
        let exports = "\"exports\": {\n    \"types\": \"./a\",\n    \"default\": \"./b\"\n  }";
        let client = format!("{{\n  \"name\": \"a\",\n  \"type\": \"module\",\n  {exports}\n}}\n");
        let lock = json!({ "packages": {
            "node_modules/@types/node": { "version": "1.0.0" },
            "node_modules/typescript": { "version": "2.0.0" },
        }});
        let text = root(&client, &lock).unwrap();
        assert!(text.contains(exports), "{text}");
        let fields: Value = serde_json::from_str(&text).unwrap();
        assert_eq!((&fields["name"], &fields["type"]), (&json!("a"), &Value::Null));
        assert_eq!(fields["devDependencies"]["typescript"], "2.0.0");
        assert!(root(&client, &json!({})).is_err());
        assert!(root("{\"name\":\"a\"}", &lock).is_err());
    }
}
