// General parts of a form: elements, choices, and text with a button that copies it.
"use strict";
{
  const deployment = (globalThis.deployment ??= {});

  const COPIED_SHOWN_MS = 2000;

  const element = (name, attributes = {}, ...children) => {
    const created = document.createElement(name);
    for (const [key, value] of Object.entries(attributes)) created.setAttribute(key, value);
    created.append(...children);
    return created;
  };

  /** Text with `code` and [links](#anchor). Links open in a new tab, because leaving the page would lose its secrets. */
  const prose = (text) =>
    text.split(/(`[^`]+`|\[[^\]]+\]\([^)]+\))/).map((part) => {
      if (part.startsWith("`")) return element("code", {}, part.slice(1, -1));
      const [, name, href] = /^\[([^\]]+)\]\(([^)]+)\)$/.exec(part) ?? [];
      return name ? element("a", { href, target: "_blank" }, name) : part;
    });

  /** Radio buttons; each option has a value, a name and perhaps help. */
  const choice = (name, options) =>
    options.map(({ value, title, help }, at) =>
      element(
        "label",
        {},
        element("input", { type: "radio", name, value, ...(at === 0 && { checked: "" }) }),
        element("span", {}, title, ...(help ? [element("small", {}, help)] : [])),
      ),
    );

  /** For pages without TLS, where browsers give scripts no clipboard. */
  const copySelected = (text) => {
    const focused = document.activeElement;
    const area = element("textarea", { class: "deployment-unseen", readonly: "" });
    area.value = text;
    document.body.append(area);
    area.select();
    const isCopied = document.execCommand("copy");
    area.remove();
    focused.focus();
    return isCopied;
  };

  const copy = async (text) => {
    try {
      await navigator.clipboard.writeText(text);
      return true;
    } catch {
      return copySelected(text);
    }
  };

  /** Text with a title and a button that copies it. `say` announces the result to screen readers. */
  const copyable = ({ title, text, isOpen = true }, say) => {
    const button = element("button", { type: "button", "aria-label": `Copy: ${title}` }, "Copy");
    const content = element("pre", { tabindex: "0", role: "region", "aria-label": title }, element("code", {}, text));
    const details = element("details", isOpen ? { open: "" } : {}, element("summary", {}, title), content);
    button.addEventListener("click", async () => {
      const isCopied = await copy(text);
      if (!isCopied) {
        details.open = true;
        getSelection().selectAllChildren(content);
      }
      button.textContent = isCopied ? "Copied" : "Press Ctrl+C";
      say(isCopied ? `Copied: ${title}` : `${title} is selected. Press Ctrl+C to copy it.`);
      setTimeout(() => (button.textContent = "Copy"), COPIED_SHOWN_MS);
    });
    return element("div", { class: "copyable" }, details, button);
  };

  Object.assign(deployment, { choice, copyable, element, prose });
}
