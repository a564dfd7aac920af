// A risk that does not stop the cluster from serving.

/** `node` is null for the cluster as a whole. The text also says what to do. */
export type Warning = Readonly<{ node: number | null; text: string }>;

export const warningText = ({ node, text }: Warning): string => (node === null ? text : `node ${node}: ${text}`);
