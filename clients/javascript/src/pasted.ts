// Cleans up the blanks and quotes that copying and pasting leaves in a value. BEHAVIOUR.md, "URL
// and environment".

/** White space, control characters and other invisible characters. */
const BLANK =
  "[\\x01-\\x20\\x7f-\\xa0\\xad\\u034f\\u061c\\u115f\\u1160\\u1680\\u180e\\u2000-\\u200f\\u2028-\\u202f\\u205f-\\u206f" +
  "\\u3000\\u3164\\ufeff\\uffa0\\ufff9-\\ufffb\\u{e0000}-\\u{e007f}]";
const ANY_BLANK = new RegExp(BLANK, "u");
const OUTER_BLANKS = new RegExp(`^${BLANK}+|(?<!${BLANK})${BLANK}+$`, "gu");
const STRAY = new RegExp(`${BLANK}|[\\u2018-\\u201f]`, "u");
const QUOTED = /^(?:".*"|'.*'|“.*”|‘.*’)$/s;

export function hasBlank(text: string): boolean {
  return ANY_BLANK.test(text);
}

export function withoutOuterBlanks(text: string): string {
  return text.replace(OUTER_BLANKS, "");
}

/** Strips white space, invisible characters and one pair of quotes from around a value. */
export function cleaned(text: string): string {
  const trimmed = withoutOuterBlanks(text);
  return QUOTED.test(trimmed) ? withoutOuterBlanks(trimmed.slice(1, -1)) : trimmed;
}

/**
 * Returns a suffix for an error message that identifies the text's first blank or curly quote, or
 * "" if it has none.
 */
export function strayHint(text: string): string {
  const code = STRAY.exec(text)?.[0].codePointAt(0);
  if (code === undefined) return "";
  return `; it has the character U+${code.toString(16).toUpperCase().padStart(4, "0")}, which may come from pasting: remove it`;
}
