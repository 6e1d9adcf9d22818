"""The table `[app.compose]` of a scenario: services of a Compose project are the application."""

from typing import Annotated, Any

from pydantic import Field, field_validator

from onceproof.harness.model.spec import Strict

KEY = "app.compose"
Service = Annotated[str, Field(pattern=r"^[A-Za-z0-9._-]{1,100}$")]
Services = Annotated[tuple[Service, ...], Field(strict=False, max_length=100)]
File = Annotated[str, Field(min_length=1, max_length=4_000, pattern=r"^[^\x00]*$")]


class ComposeSpec(Strict):
    """The table `[app.compose]`: each instance is a container of a service, among fresh copies of the other services.

    - `file`: the Compose file, relative to `app.folder`. You can give a list of files, in which later files override
      earlier ones.
    - `service`: the service under test. To test several as one system, name each in `service` of its own
      `[app.stages.NAME]` instead.
    - `services`: the other services to start, together with their dependencies. By default, these are the services that
      the tested service needs, and all that use neither Kafka nor the tested service.
    - `kafka`: the services that are replaced by the run's cluster (default: those that have a broker's image or
      settings).
    - `database`: the PostgreSQL service that becomes the run's `{database}` (default: the only one, or the one that the
      tested service refers to; none if several services are tested, whose databases are `[dependencies]`).
    """

    file: Annotated[tuple[File, ...], Field(strict=False, min_length=1, max_length=20)]
    service: Service | None = None
    services: Services | None = None
    kafka: Services = ()
    database: Service | None = None

    @field_validator("file", "kafka", mode="before")
    @classmethod
    def _one_or_several(cls, given: Any) -> Any:
        return (given,) if isinstance(given, str) else given
