const js = require("@eslint/js");
const globals = require("globals");
const ts = require("typescript-eslint");

module.exports = ts.config(
    js.configs.recommended,
    { languageOptions: { globals: globals.browser } },
    { files: ["**/*.ts", "**/*.tsx"], extends: [ts.configs.recommended] },
);
