/** `npm run proto` generates the TypeScript types of proto/binlogsvr.proto with @grpc/proto-loader's generator. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const GENERATOR = join(ROOT, 'node_modules', '.bin', 'proto-loader-gen-types');
/** These match the options in proto/messages.ts. */
const OPTIONS = ['--longs=Number', '--enums=String', '--defaults', '--oneofs', '--arrays', '--includeComments'];
const HEADER = '// `npm run proto` generates this file from binlogsvr.proto. Do not edit it.\n';

export const GENERATED_FILE: string = join(ROOT, 'proto', 'binlogsvr.generated.ts');

/** The generator writes a file for each message. This keeps the decoded form of each and joins them into one file. */
export function generateProtoTypes(): string {
  const folder = mkdtempSync(join(tmpdir(), 'phxsql-proto-'));
  try {
    execFileSync(process.execPath, [GENERATOR, ...OPTIONS, `--outDir=${folder}`, 'proto/binlogsvr.proto'], {
      cwd: ROOT,
    });
    const messages = join(folder, 'phxsql', 'binlogsvr');
    const interfaces = readdirSync(messages)
      .sort()
      .flatMap(
        (file) => /^export interface \w+__Output \{$.*?^\}\n/ms.exec(readFileSync(join(messages, file), 'utf8')) ?? [],
      );
    return [HEADER, ...interfaces].join('\n').replaceAll(/_phxsql_binlogsvr_|__Output/g, '');
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

if (import.meta.main) writeFileSync(GENERATED_FILE, generateProtoTypes());
