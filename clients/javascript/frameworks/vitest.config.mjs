export default { test: { include: ["*.vitest.mjs"], server: { deps: { external: [/\/dist\//] } } } };
