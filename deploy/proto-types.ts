/** `npm run proto` generates the TypeScript types of the .proto files with @grpc/proto-loader's generator. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import protobuf from 'protobufjs';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const GENERATOR = join(ROOT, 'node_modules', '.bin', 'proto-loader-gen-types');
/** These match the options in proto/messages.ts. */
const OPTIONS = ['--longs=Number', '--enums=String', '--defaults', '--oneofs', '--arrays', '--includeComments'];

/** The name of each .proto file, and the last part of its package. */
export const PACKAGES = { binlogsvr: 'binlogsvr', 'log-value': 'log', paxos: 'paxos' } as const;

type Name = keyof typeof PACKAGES;

export const generatedFile = (name: Name): string => join(ROOT, 'proto', `${name}.generated.ts`);

/** The generator writes a file for each message. This keeps the decoded form of each and joins them into one file. */
export function generateProtoTypes(name: Name): string {
  const folder = mkdtempSync(join(tmpdir(), 'phxsql-proto-'));
  try {
    execFileSync(process.execPath, [GENERATOR, ...OPTIONS, `--outDir=${folder}`, `proto/${name}.proto`], {
      cwd: ROOT,
    });
    const messages = join(folder, 'phxsql', PACKAGES[name]);
    const interfaces = readdirSync(messages)
      .sort()
      .flatMap(
        (file) => /^export interface \w+__Output \{$.*?^\}\n/ms.exec(readFileSync(join(messages, file), 'utf8')) ?? [],
      );
    const header = `// \`npm run proto\` generates this file from ${name}.proto. Do not edit it.\n`;
    return [header, ...interfaces, ...(name === 'binlogsvr' ? [adminCalls()] : [])]
      .join('\n')
      .replaceAll(/_phxsql_[a-z]+_|__Output/g, '')
      .replaceAll('(Buffer)', '(Uint8Array)');
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Names the request and the reply of each call of the service Admin. */
function adminCalls(): string {
  const calls = protobuf
    .loadSync(join(ROOT, 'proto', 'binlogsvr.proto'))
    .lookupService('Admin')
    .methodsArray.map(({ name, requestType, responseType }) => {
      return `  ${name.replace(/^./, (first) => first.toLowerCase())}: [${requestType}, ${responseType}];\n`;
    });
  return `export interface AdminCalls {\n${calls.join('')}}\n`;
}

if (import.meta.main) {
  for (const name of Object.keys(PACKAGES) as Name[]) writeFileSync(generatedFile(name), generateProtoTypes(name));
}
