"""The worker of examples/python, with the setting that WITHOUT names left at its default."""

import os

import worker

del worker.CONSUMER[os.environ["WITHOUT"].partition("=")[0]]
worker.main()
