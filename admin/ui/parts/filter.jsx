// A field that narrows a list while one types.
export const Filter = ({ value, onChange, label, placeholder = label }) => (
    <input
        type="search"
        placeholder={placeholder}
        aria-label={label}
        value={value}
        onChange={(e) => onChange(e.target.value)}
    />
);

/** Whether all words of the text occur in the name. */
export const matches = (name, text) =>
    text
        .toLowerCase()
        .split(/\s+/)
        .every((word) => name.toLowerCase().includes(word));
