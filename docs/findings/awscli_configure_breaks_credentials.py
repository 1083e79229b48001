"""awscli 1.46.3: two concurrent `aws configure set` commands can corrupt the credentials file.

What happens:
    If a script sets the key and the secret of a new profile in parallel, the profile's section can be written twice.
    From then on, every aws command and every program that uses boto3 fails with "Unable to parse config file".

Cause:
    `aws configure set` reads the file and then appends a section or rewrites the file, without a lock.

Reproduction:
    This script runs the two commands concurrently through the real CLI driver, in a temporary home directory, until a
    section is duplicated. It then runs `aws configure list`.

Suggested fix:
    In `ConfigFileWriter.update_config`, hold an exclusive `fcntl.flock` on a lock file next to the file being updated.

Related:
    maxisam/mgob#177 reports the same error. #10649 makes the write atomic, but does not serialize concurrent writers.
"""

import multiprocessing
import os
import subprocess
import sys
import tempfile

os.environ |= {"HOME": tempfile.mkdtemp(), "AWS_EC2_METADATA_DISABLED": "true"}

from awscli.clidriver import create_clidriver


def aws(command, start):
    driver = create_clidriver()
    start.wait()
    driver.main(command.split())


def run_concurrently(*commands):
    start = multiprocessing.Barrier(len(commands))
    processes = [multiprocessing.Process(target=aws, args=(command, start)) for command in commands]
    for process in processes:
        process.start()
    for process in processes:
        process.join()


if __name__ == "__main__":
    file = os.environ["HOME"] + "/.aws/credentials"
    for attempt in range(1, 300):
        run_concurrently(
            f"configure set aws_access_key_id AKIA --profile customer{attempt}",
            f"configure set aws_secret_access_key secret --profile customer{attempt}",
        )
        if open(file).read().count(f"[customer{attempt}]") > 1:
            result = subprocess.run(
                [sys.executable, "-m", "awscli", "configure", "list"], capture_output=True, text=True
            )
            print(f"profile customer{attempt} is duplicated; the next command fails:", result.stderr.splitlines()[-1])
            break
    else:
        print("not reproduced")
