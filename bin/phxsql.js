#!/usr/bin/env node
// The `phxsql` command. It finds the program and a Node.js that can run it. A checkout runs the TypeScript sources.
// A package runs dist/, because Node.js does not strip types under node_modules.
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { exitForOldNode, isNodeTooOld } from './node-version.js';

const root = dirname(dirname(fileURLToPath(import.meta.url)));

function fail(message) {
  process.stderr.write(`phxsql: ${message}\n`);
  process.exit(1);
}

function findProgram() {
  const source = join(root, 'cli', 'main.ts');
  const built = join(root, 'dist', 'cli', 'main.js');
  if (!root.split('/').includes('node_modules') && existsSync(source)) {
    if (!existsSync(join(root, 'node_modules'))) fail(`The dependencies are not installed. Run \`npm ci\` in ${root}.`);
    return source;
  }
  if (!existsSync(built)) fail(`${built} is missing. Install the package again, without --ignore-scripts.`);
  return built;
}

/** Finds the Node.js that deploy/newer-node.sh downloaded during the installation, if it downloaded one. */
function findNewerNode() {
  const { PHXSQL_CACHE, XDG_CACHE_HOME } = process.env;
  const cache = PHXSQL_CACHE || join(XDG_CACHE_HOME || join(homedir(), '.cache'), 'phxsql');
  const places = [join(root, 'node_modules', '.bin', 'node'), join(cache, 'node-26', 'bin', 'node')];
  return places.find((node) => existsSync(node)) || exitForOldNode();
}

function runUnder(node, program) {
  const child = spawn(node, [program, ...process.argv.slice(2)], { stdio: 'inherit' });
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR2'];
  for (const signal of signals) process.on(signal, () => child.kill(signal));
  child.on('error', (error) => fail(`Cannot run ${node}: ${error.message}`));
  child.on('exit', (code, signal) => {
    if (signal === null) process.exit(code);
    for (const name of signals) process.removeAllListeners(name);
    process.kill(process.pid, signal);
  });
}

if (isNodeTooOld) runUnder(findNewerNode(), findProgram());
else void import(pathToFileURL(findProgram()).href);
