// Prints the public API of the built package, one entry a line, so that a compatible change only adds lines.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { Extractor, ExtractorConfig, ExtractorLogLevel } from "@microsoft/api-extractor";
import * as model from "@microsoft/api-extractor-model";

/** @returns {model.ApiPackage} */
function extract() {
  const directory = mkdtempSync(join(tmpdir(), "ticketing-api-"));
  const file = join(directory, "api.json");
  try {
    const entry = resolve(process.argv[2] ?? "dist/esm/index.d.ts");
    const overrideTsconfig = {
      extends: "./tsconfig.json",
      compilerOptions: { skipLibCheck: true },
      include: [entry],
      exclude: [],
    };
    const config = ExtractorConfig.prepare({
      configObject: {
        projectFolder: resolve("."),
        mainEntryPointFilePath: entry,
        compiler: { overrideTsconfig },
        docModel: { enabled: true, apiJsonFilePath: file },
      },
      configObjectFullPath: undefined,
      packageJsonFullPath: resolve("package.json"),
    });
    // Standard output is for the entries.
    const messageCallback = (/** @type {import("@microsoft/api-extractor").ExtractorMessage} */ message) => {
      if (message.logLevel === ExtractorLogLevel.Error) console.error(message.formatMessageWithLocation(undefined));
      message.handled = true;
    };
    if (Extractor.invoke(config, { messageCallback }).errorCount > 0) throw new Error("API Extractor has failed");
    return new model.ApiModel().loadPackage(file);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/**
 * @param {model.ApiDeclaredItem} item
 * @returns {string[]}
 */
function declarations(item) {
  if (model.ApiParameterListMixin.isBaseClassOf(item)) {
    const parameters = item.parameters.map((one) => one.parameterTypeExcerpt.text);
    const count = item.parameters.filter((one) => !one.isOptional).length;
    const head = item.excerpt.text.slice(0, item.excerpt.text.indexOf("("));
    const result = model.ApiReturnTypeMixin.isBaseClassOf(item) ? `: ${item.returnTypeExcerpt.text}` : "";
    const optional = parameters.map((type, index) => `optional parameter ${String(index)}: ${type}`).slice(count);
    return [`${head}(${parameters.slice(0, count).join(", ")})${result}`, ...optional];
  }
  if (item instanceof model.ApiTypeAlias && /^"\w[\w-]*"( \| "[\w-]+")*$/.test(item.typeExcerpt.text)) {
    // A new literal breaks the programs that handle them all.
    const literals = item.typeExcerpt.text.split(" | ").sort();
    return [`exactly {${literals.join(", ")}}`, ...literals.map((literal) => `includes ${literal}`)];
  }
  if (item instanceof model.ApiInterface) {
    // A new required member breaks the programs that create such objects.
    const required = item.members.filter((one) => !(model.ApiOptionalMixin.isBaseClassOf(one) && one.isOptional));
    return [item.excerpt.text, `requires { ${required.map((one) => one.displayName).join(", ")} }`];
  }
  return [item.excerpt.text];
}

/** @param {model.ApiItem} item */
function print(item) {
  if (item instanceof model.ApiDeclaredItem) {
    for (const text of declarations(item)) {
      console.log(`${item.getScopedNameWithinPackage()}: ${text.replace(/\s+/g, " ").trim()}`);
    }
  }
  item.members.forEach(print);
}

extract().members.forEach(print);
