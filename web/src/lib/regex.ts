/* Returns a regular expression that matches exactly this text, in JavaScript and in RE2. */
export const escapeRegex = (text: string): string => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&')
