/** Opens a target by its URL. The AWS SDK is loaded only for an S3 target. */
import { DirectoryTarget } from './directory-target.ts';
import type { Target } from './target.ts';
import { parseTargetUrl } from './target-url.ts';

/** This does not contact the target. @throws PhxError CONFIG_INVALID */
export async function openTarget(url: string): Promise<Target> {
  const location = parseTargetUrl(url);
  if (location.kind === 'directory') return new DirectoryTarget(location.path);
  return new (await import('./s3-target.ts')).S3Target(location);
}
