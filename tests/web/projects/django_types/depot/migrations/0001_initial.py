import subprocess
import sys

from django.db import migrations, models

from depot.models import PlaceField


def start_program(apps, editor):
    subprocess.run([sys.executable, "-c", ""], check=True)


class Migration(migrations.Migration):
    operations = (
        migrations.CreateModel("Crate", [("id", models.UUIDField(primary_key=True)), ("count", models.IntegerField())]),
        migrations.RunPython(start_program),
        migrations.CreateModel("Truck", [("id", models.AutoField(primary_key=True)), ("place", PlaceField())]),
    )
