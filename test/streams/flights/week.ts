export const weekMs = 7 * 86_400_000
