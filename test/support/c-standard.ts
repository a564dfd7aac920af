/** The compiler's flag for all C sources of the tests. Each source asks for the GNU functions that it needs. */
export const C_STANDARD = '-std=c23';
